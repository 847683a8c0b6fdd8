/**
 * Manages the mirrors on one broker. It runs a `MirrorRunner` for each mirror in the metadata image and handles the
 * mirror APIs. Without mirrors, it only waits for new images.
 */
import { reject, type Outcome, type Rejection } from '../../core/api/error-code.ts'
import {
  type MirrorPartitionReport,
  type DescribeMirrorsResponse,
  type MirrorSettings,
  type MirrorStatus,
  type ReportMirrorRequest,
  type ReportMirrorResponse,
  type StartMirrorResponse,
} from '../../core/api/mirrors.ts'
import { type RequestContext } from '../../core/api/request-context.ts'
import { findMirrorTopic } from '../../core/controller/mirrors/sync.ts'
import { requireExtensions } from '../../core/metadata/features.ts'
import { type MirrorRecord } from '../../core/metadata/records/mirror.ts'
import {
  type Chosen,
  idleGroupPatterns,
  idlePatterns,
  parseChoice,
  rejectUnmatchable,
  someOf,
} from '../../core/mirror/names.ts'
import { rejectMisplacedReference } from '../../core/mirror/secret-references.ts'
import { abortedOf, mirrorStatus, type SourceEnds } from '../../core/mirror/status.ts'
import { TransportFault } from '../ports/fault.ts'
import { type Metric } from '../ports/telemetry.ts'
import { mirrorMetrics } from './copy-metrics.ts'
import { type MirrorPartition } from './led-copy.ts'
import { type MirrorDeps } from './mirror-parts.ts'
import { MirrorRun } from './mirror-run.ts'
import { gatherReports } from './reports.ts'
import { findCommits } from './seal.ts'
import { nameOf, SourceCluster, type SourceLayout } from './source-cluster.ts'
import { orFault, unreachedSentence } from './source-link.ts'
import { listGroups, describeQuotas, type SourceScan, scanSource, syncRequestOf } from './survey.ts'

/** How long a describe request waits for the source and for other brokers. */
const lookMsMax = 4000
/** The fraction of a request's remaining time that may be spent waiting for other brokers or the source. */
const deadlineFraction = 0.7
const rolesMs = 250
const syncMsMin = 100
const syncMsMax = 3_600_000

export class Mirrors {
  readonly #deps: MirrorDeps
  readonly #runs = new Map<string, MirrorRun>()
  /** The source clients opened on behalf of requests in flight. */
  readonly #requestClients = new Set<SourceCluster>()

  constructor(deps: MirrorDeps) {
    this.#deps = deps
  }

  /** Reconciles the runners with each new metadata image until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { metadata, applied, ports } = this.#deps
    while (!signal.aborted) {
      this.#look()
      // A replica whose log is being opened or truncated takes its role some time after the image, so poll for it.
      const topics = [...metadata.current().mirrors.topics.values()]
      const isBusy = topics.some(({ phase }) => phase !== 'promoted')
      const timeout = isBusy && { timeout: { clock: ports.clock, ms: rolesMs } }
      await applied.wait({ signal, ...timeout })
    }
    for (const each of [...this.#runs.values(), ...this.#requestClients]) each.close()
  }

  /**
   * Queries the source before anything is stored, so that a wrong address, password or pattern is rejected immediately.
   */
  async start(
    settings: MirrorSettings,
    { deadlineAtMs }: RequestContext,
  ): Promise<Outcome<StartMirrorResponse>> {
    const { metadata, ports, callController } = this.#deps
    const chosen =
      requireExtensions(metadata.current(), 'A mirror') ??
      rejectOutOfRange(settings) ??
      rejectMisplacedReference(settings) ??
      rejectUnmatchable(settings) ??
      parseChoice(settings)
    if (!chosen.ok) return chosen
    const source = new SourceCluster(ports, settings)
    const scan = await this.#withClient(source, this.#shareOf(deadlineAtMs), async () =>
      this.#scan(source, settings, chosen),
    )
    if (scan instanceof TransportFault) return reject('INVALID_CONFIG', unreachedSentence(scan))
    if ('ok' in scan) return scan
    const [{ problems }, request] = [scan, syncRequestOf(scan)]
    const outcome = await callController('sync-mirror', { ...request, settings }, deadlineAtMs)
    if (!outcome.ok) return outcome
    const { sourceId } = request
    const names = request.topics.map(({ name }) => name)
    const phaseOf = (name: string): string | undefined =>
      findMirrorTopic(metadata.current(), name)?.phase
    const isKnown = (): boolean =>
      metadata.current().mirrors.sources.get(sourceId)?.phase === 'running' &&
      names.every((name) => phaseOf(name) !== undefined)
    const ms = Math.min(lookMsMax / 2, this.#shareOf(deadlineAtMs))
    await metadata.published.until(isKnown, { timeout: { clock: ports.clock, ms } })
    const topics = names.filter((name) => phaseOf(name) === 'copying')
    return {
      ok: true,
      value: { sourceId, topics, problems: [...problems, ...outcome.value.problems] },
    }
  }

  async describe(
    findsTorn: boolean,
    { deadlineAtMs }: RequestContext,
  ): Promise<Outcome<DescribeMirrorsResponse>> {
    const all = [...this.#deps.metadata.current().mirrors.sources.values()]
    const msMax = this.#shareOf(deadlineAtMs)
    const mirrors = await Promise.all(all.map(async (one) => this.#status(one, findsTorn, msMax)))
    const sorted = mirrors.toSorted((one, other) => (one.sourceId < other.sourceId ? -1 : 1))
    return { ok: true, value: { mirrors: sorted } }
  }

  async report(
    { sourceId, aborted, fencesOffsets }: ReportMirrorRequest,
    context: RequestContext,
  ): Promise<Outcome<ReportMirrorResponse>> {
    const { clock } = this.#deps.ports
    const run = this.#runs.get(sourceId)
    const until = { clock, deadlineAtMs: clock.nowMs() + this.#shareOf(context.deadlineAtMs) }
    const shards = fencesOffsets && (await this.#deps.fenceOffsets(sourceId, until.deadlineAtMs))
    const copies: MirrorPartitionReport[] = []
    const unread: string[] = []
    for (const led of run?.partitions() ?? []) {
      const commits = aborted.length === 0 ? [] : await findCommits(led, aborted, until)
      if (commits === undefined) unread.push(nameOf(led.where()))
      copies.push(reportOf(led, commits ?? []))
    }
    const partly = `More transactions may be torn: ${someOf(unread)} could not be read in time.`
    const problems = [
      ...(run?.coordinator.problems() ?? []),
      ...(unread.length > 0 ? [partly] : []),
    ]
    return { ok: true, value: { copies, problems, ...(shards && { coordinator: { shards } }) } }
  }

  metrics(): readonly Metric[] {
    const copies = [...this.#runs.values()].flatMap((run) => run.partitions())
    return mirrorMetrics(copies, this.#deps.metadata.current().mirrors)
  }

  #look(): void {
    const { sources } = this.#deps.metadata.current().mirrors
    for (const [sourceId, run] of this.#runs) {
      const mirror = sources.get(sourceId)
      if (mirror !== undefined && run.isFor(mirror)) continue
      run.close()
      this.#runs.delete(sourceId)
    }
    for (const mirror of sources.values()) {
      const known = this.#runs.get(mirror.sourceId)
      const run = known ?? new MirrorRun(this.#deps, mirror)
      this.#runs.set(mirror.sourceId, run)
      run.look()
      if (known === undefined) run.start()
    }
  }

  async #scan(
    source: SourceCluster,
    settings: MirrorSettings,
    chosen: Chosen,
  ): Promise<SourceScan | Rejection> {
    const layout = await source.layout()
    if (layout.clusterId === this.#deps.identity.clusterId)
      return reject(
        'INVALID_CONFIG',
        `${settings.from} is this cluster itself: specify the address of the source cluster.`,
      )
    const names = [...layout.topics.keys()].filter((name) => !name.startsWith('__')).toSorted()
    if (!names.some(chosen.topics)) {
      const seen = names.length === 0 ? 'It lists no topics.' : `It has ${someOf(names)}.`
      const message = `No topic at ${settings.from} matches ${settings.topics} (the pattern must match the whole name). ${seen}`
      return reject('INVALID_CONFIG', message)
    }
    // Brokers are reached at their advertised addresses, which may differ from the bootstrap address.
    const opened = await Promise.all(
      [...layout.brokers.values()].map(async (address) => orFault(source.link(address).open())),
    )
    const away = opened
      .filter((one) => one instanceof TransportFault)
      .map(
        ({ message }) =>
          `The source advertises a broker that is unreachable from this cluster: ${message}.`,
      )
    if (away.length === opened.length)
      return reject('INVALID_CONFIG', `${away[0] ?? ''} Check advertised.listeners at the source.`)
    const scan = await scanSource(layout, chosen, settings.copiesAcls)
    if (scan.topics.length === 0) return reject('INVALID_CONFIG', scan.problems.join(' '))
    const idle = [
      ...idlePatterns(settings, names),
      ...(await idleOfGroups(source, layout, settings)),
    ]
    const quotas = await describeQuotas(layout.link)
    return { ...scan, problems: [...away, ...idle, ...scan.problems, ...quotas.problems] }
  }

  async #status(mirror: MirrorRecord, findsTorn: boolean, msMax: number): Promise<MirrorStatus> {
    const { metadata, viewer, ports } = this.#deps
    const { sourceId, settings, phase } = mirror
    const image = metadata.current()
    const aborted = findsTorn ? abortedOf(image, sourceId).map(({ cut }) => cut) : []
    const lookMs = Math.min(msMax, lookMsMax)
    const chosen = parseChoice(settings)
    const takes = (name: string): boolean =>
      findMirrorTopic(image, name)?.sourceId === sourceId ||
      (phase === 'running' && chosen.ok && chosen.topics(name))
    const client = new SourceCluster(ports, settings, sourceId)
    const ends = async (): Promise<ReadonlyMap<string, SourceEnds>> =>
      client.ends(await client.layout(), takes, lookMs / 2)
    const [{ reports, problems }, source] = await Promise.all([
      gatherReports(this.#deps, { sourceId, aborted }, aborted.length > 0 ? msMax : lookMs),
      phase === 'stopped' ? undefined : this.#withClient(client, lookMs, ends),
    ])
    const facts = { image, viewer, mirror, reports }
    if (!(source instanceof TransportFault)) return mirrorStatus({ ...facts, source, problems })
    return mirrorStatus({
      ...facts,
      source: undefined,
      problems: [unreachedSentence(source), ...problems],
    })
  }

  /** Runs `work` with a client that is dedicated to the request. The client is closed afterwards, or after `msMax`. */
  async #withClient<T>(
    source: SourceCluster,
    msMax: number,
    work: () => Promise<T>,
  ): Promise<T | TransportFault> {
    let late: TransportFault | undefined
    const timer = this.#deps.ports.clock.after(msMax, () => {
      late = new TransportFault('timeout', `it did not respond within ${Math.round(msMax)} ms`)
      source.close()
    })
    this.#requestClients.add(source)
    try {
      const result = await orFault(work())
      return result instanceof TransportFault ? (late ?? result) : result
    } finally {
      timer.cancel()
      source.close()
      this.#requestClients.delete(source)
    }
  }

  #shareOf(deadlineAtMs: number): number {
    return Math.max(
      1,
      Math.floor(deadlineFraction * (deadlineAtMs - this.#deps.ports.clock.nowMs())),
    )
  }
}

function reportOf(
  led: MirrorPartition,
  commits: MirrorPartitionReport['commits'],
): MirrorPartitionReport {
  const { hosted, leaderEpoch, compared } = led
  const problem = led.problem()
  return {
    topicId: hosted.topicId,
    partition: hosted.partition,
    leaderEpoch,
    highWatermark: hosted.state.highWatermark(),
    startOffset: hosted.firstOffset(),
    ...(compared !== undefined && { sourceEpoch: compared.sourceEpoch }),
    openTransactionCount: hosted.producers.openTransactions().length,
    ...(problem !== undefined && { problem }),
    commits,
  }
}

function rejectOutOfRange({ bytesPerSecondMax, syncMs }: MirrorSettings): Rejection | undefined {
  if (bytesPerSecondMax === 0)
    return reject(
      'INVALID_CONFIG',
      'The rate limit of a mirror must be above 0 bytes per second. To copy nothing, stop the mirror.',
    )
  if (syncMs >= syncMsMin && syncMs <= syncMsMax) return undefined
  return reject(
    'INVALID_CONFIG',
    `The sync interval of a mirror must be ${syncMsMin} ms to 1 hour, not ${syncMs} ms.`,
  )
}

/**
 * Returns a warning for each pattern that matches no source group. Returns none if any broker fails to list its groups.
 */
async function idleOfGroups(
  source: SourceCluster,
  { brokers }: SourceLayout,
  { groups: patterns }: MirrorSettings,
): Promise<readonly string[]> {
  if (patterns === '.*' || patterns === '') return []
  const responses = await Promise.all(
    [...brokers.values()].map(async (address) => orFault(listGroups(source.link(address)))),
  )
  const names: string[] = []
  for (const groups of responses) {
    if (groups instanceof TransportFault) return []
    for (const { groupId } of groups) names.push(groupId)
  }
  return idleGroupPatterns(patterns, names)
}
