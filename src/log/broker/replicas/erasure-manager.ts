/**
 * Runs a broker's erasure passes: twice per `log.erasure.delay.ms`, and on request. A pass compacts the logs whose
 * deleted records would otherwise wait for more appends, purges the indexes of scheduled records, and then erases each
 * log directory (`log/storage/erasure`).
 */
import { scheduledTopic, shareStateTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type EraseDeletedRecordsResponse } from '../../../protocol/core/api/log-directories.ts'
import { type ErasureProblem, type ErasureState } from '../../../cluster/health/core/duty-report.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type CompactionScope, type LogCleaner } from '../../partitions/log-cleaner.ts'
import { trimBatch } from '../../partitions/trim-batch.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { Notifier } from '../../../runtime/notifier.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { tryUnlessHung } from '../../../runtime/disk-hang.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { requireCurrent } from '../handlers/catch-up.ts'
import { type DemotedReplicas } from '../../replication/demoted-replicas.ts'

interface ErasureDeps extends BrokerDeps {
  readonly cleaner: LogCleaner
  readonly demotedReplicas: DemotedReplicas
}

/** The longest pause after the broker's start, after a failed pass, and for strays. */
const shortPauseMs = 600_000
/** Lets the deletions of other leaders arrive, whose passes were requested at the same time. */
const replicationMs = 1000
const catchUpMs = 10_000
const pollMs = 50
/** A request waits this long for its pass, and is then repeated. */
const responseWaitMs = 500
const problemsMax = 20

export class ErasureManager {
  readonly #deps: ErasureDeps
  readonly #changed = new Notifier()
  /** Requested passes are numbered from 1. */
  readonly #passes = { requested: 0, started: 0, finished: 0 }
  /** Distinguishes this process's tickets. */
  #ticketPrefix: string | undefined
  #requestedProblems: readonly ErasureProblem[] = []
  #problems: readonly ErasureProblem[] = []
  /** When the last complete pass started. */
  #erasedAtMs: number
  /** A pass keeps strays until then, so that an operator can save them after a loss of metadata. */
  readonly #straysDueAtMs: number

  constructor(deps: ErasureDeps) {
    this.#deps = deps
    const { clock } = deps.ports
    const storedMs = deps.directories.all().flatMap((each) => each.eraser().loadErasedAt() ?? [])
    this.#erasedAtMs = clock.nowMs() - Math.max(0, clock.wallMs() - Math.min(...storedMs))
    const { settings } = deps.nodeConfig
    this.#straysDueAtMs =
      clock.nowMs() +
      Math.min(settings['file.delete.delay.ms'], settings['log.erasure.delay.ms'] / 2)
  }

  state(): ErasureState {
    const { identity, nodeConfig, ports, directories } = this.#deps
    return {
      brokerId: identity.nodeId,
      delayMs: nodeConfig.settings['log.erasure.delay.ms'],
      ageMs: ports.clock.nowMs() - this.#erasedAtMs,
      problems: this.#problems,
      unerasedBytes: () =>
        directories.all().reduce((sum, each) => sum + each.eraser().unerasedBytes(), 0),
    }
  }

  /** Reports on the pass of a ticket. Without a ticket of this process, requests a pass that starts after this call. */
  async request(ticket = ''): Promise<EraseDeletedRecordsResponse> {
    const { ports, background } = this.#deps
    const passes = this.#passes
    const prefix = (this.#ticketPrefix ??= `${ports.entropy.uuid()}/`)
    const given = ticket.startsWith(prefix) ? Number(ticket.slice(prefix.length)) : 0
    const pass = given >= 1 && given <= passes.requested ? given : passes.started + 1
    passes.requested = Math.max(passes.requested, pass)
    this.#changed.notify()
    const isDone = await this.#changed.until(() => passes.finished >= pass, {
      signal: background.signal,
      timeout: { clock: ports.clock, ms: responseWaitMs },
    })
    const problems = isDone ? this.#requestedProblems.map(({ message }) => message) : []
    return { ticket: `${prefix}${pass}`, isDone, problems }
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, telemetry } = this.#deps.ports
    const passes = this.#passes
    const intervalMs = this.state().delayMs / 2
    const retryMs = Math.min(intervalMs / 2, shortPauseMs)
    const { registrationState, directories } = this.#deps
    let dueAtMs = Math.min(clock.nowMs() + retryMs, this.#erasedAtMs + intervalMs)
    if (dueAtMs <= clock.nowMs())
      await registrationState.changed.until(() => registrationState.isServing(), {
        signal,
        timeout: { clock, ms: catchUpMs },
      })
    while (!signal.aborted) {
      const isRequested = passes.requested > passes.started
      const startMs = clock.nowMs()
      if (!isRequested && startMs < dueAtMs) {
        await this.#changed.wait({
          signal,
          timeout: { clock, ms: Math.min(dueAtMs - startMs, shortPauseMs) },
        })
        continue
      }
      passes.started = passes.requested
      const problems = await this.#pass(isRequested, signal)
      if (this.#deps.background.isClosing) return
      this.#problems = problems.slice(0, problemsMax)
      if (isRequested) this.#requestedProblems = this.#problems
      passes.finished = passes.started
      this.#changed.notify()
      const [problem] = problems
      if (problem === undefined) {
        this.#erasedAtMs = startMs
        telemetry.log('info', 'erasure-completed', {
          durationMs: Math.round(clock.nowMs() - startMs),
        })
      } else
        telemetry.log('warn', 'erasure-incomplete', {
          reason: problem.message,
          problemCount: problems.length,
        })
      const erasedAtWallMs = Math.round(clock.wallMs() - this.state().ageMs)
      for (const each of directories.all()) each.eraser().saveErasedAt(erasedAtWallMs)
      dueAtMs = problem === undefined ? startMs + intervalMs : clock.nowMs() + retryMs
    }
  }

  async #pass(isRequested: boolean, signal: AbortSignal): Promise<readonly ErasureProblem[]> {
    const { ports, directories, partitions, cleaner, services } = this.#deps
    for (const service of services.all) await service.deleteExpired?.()
    if (isRequested) await sleep(ports.clock, replicationMs, signal)
    const unapplied = await this.#applyDeletions(signal)
    const lagging = isRequested ? await this.#laggingReplicas(signal) : []
    const homes = [...partitions.all()].map((hosted) => ({ hosted, home: hosted.log.directory() }))
    const uncompacted: ErasureProblem[] = []
    const unpurged: string[] = []
    for (const each of directories.all()) {
      const fault = await tryUnlessHung([each], async () => {
        const scopeOf = isRequested ? (): CompactionScope => 'all' : periodicScopeOf
        uncompacted.push(...(await cleaner.compactNow(each, scopeOf, signal)))
        for (const service of services.all)
          unpurged.push(...((await service.purge?.(each.path)) ?? []))
      })
      if (fault !== undefined) unpurged.push(fault.message)
    }
    const moved = homes
      .filter(({ hosted, home }) => hosted.log.directory() !== home)
      .map(({ hosted }) => `${hosted.topicName}-${hosted.partition} moved during the pass`)
    const task = { trimBatch: trimBatch.bind(undefined, ports), signal }
    const erasing = directories.all().map(async (each) => {
      const problems = await tryUnlessHung([each], async () => each.eraser().erase(task))
      return problems instanceof StorageFault ? problems.message : problems
    })
    const messages = [
      ...new Set([...unapplied, ...unpurged, ...moved, ...(await Promise.all(erasing)).flat()]),
      ...directories.unopened.map(({ path, state }) => `${path} is ${state}`),
      ...directories
        .all()
        .filter((each) => each.hasStrays())
        .map(({ path }) => `${path} keeps segment files that no row refers to`),
    ]
    return [...messages.map((message) => ({ message })), ...lagging, ...uncompacted]
  }

  /** Drops all logs that the controller has deleted or reassigned so far. Returns why some may remain. */
  async #applyDeletions(signal: AbortSignal): Promise<readonly string[]> {
    const { ports, directories, replicas, services, registrationState } = this.#deps
    const deadlineAtMs = ports.clock.nowMs() + catchUpMs
    const until = async (isDone: () => boolean, limitAtMs = deadlineAtMs): Promise<boolean> => {
      while (!isDone() && !signal.aborted && ports.clock.nowMs() < limitAtMs)
        await sleep(ports.clock, pollMs, signal)
      return isDone()
    }
    const rejection = await requireCurrent(this.#deps, { deadlineAtMs, signal })
    const isCurrent = rejection === undefined && (await until(() => registrationState.isServing()))
    if (!isCurrent) return ['the broker has not caught up with an active controller']
    const areDropped = (): boolean =>
      directories
        .all()
        .every(
          (each) =>
            each.state() === 'offline' ||
            each.hang.isHung() ||
            each.copies().every(({ state }) => this.#isAssigned(state)),
        )
    if (this.#straysDueAtMs - ports.clock.nowMs() <= shortPauseMs)
      await until(
        () => areDropped() && !directories.all().some((each) => each.hasStrays()),
        this.#straysDueAtMs,
      )
    const areStraysDue = ports.clock.nowMs() >= this.#straysDueAtMs
    // Dropping a log waits until its directory accepts writes, and the other directories must not wait for that.
    if (areStraysDue && directories.all().every((each) => each.state() !== 'full'))
      await replicas.removeStrays(0, signal).catch((cause: unknown) => {
        if (!(cause instanceof StorageFault)) throw cause
      })
    await services.removeStrays()
    if (await until(areDropped, ports.clock.nowMs() + catchUpMs)) return []
    const advice = areStraysDue ? '' : ': after a start, it is kept for file.delete.delay.ms'
    return [`the log of a deleted or reassigned partition is not dropped yet${advice}`]
  }

  #isAssigned({ topicId, partition }: Pick<HostedPartition, 'topicId' | 'partition'>): boolean {
    const { metadata, identity } = this.#deps
    const registration = metadata.current().topics.get(topicId)?.partitions[partition]
    return registration?.replicas.includes(identity.nodeId) === true
  }

  async #laggingReplicas(signal: AbortSignal): Promise<readonly ErasureProblem[]> {
    const { demotedReplicas, metadata, identity } = this.#deps
    const lagging = await demotedReplicas.lagging(signal)
    const cause = metadata.current().brokers.get(identity.nodeId)?.demotion?.cause
    const reason = cause === undefined ? '' : `: the broker is demoted (${cause})`
    return lagging.map(({ topicName: topic, partition }) => ({
      topic,
      message: `${topic}-${partition} is out of sync, and may not know of a deletion${reason}`,
    }))
  }
}

/** These topics hold the values of cancelled scheduled records and expired job results until they are compacted. */
function periodicScopeOf({ topicName }: HostedPartition): CompactionScope {
  return topicName === scheduledTopic || topicName === shareStateTopic ? 'dirty' : 'overdue'
}
