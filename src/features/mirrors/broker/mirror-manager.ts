/**
 * Manages the mirrors on one broker. It runs a `MirrorRunner` for each mirror in the metadata image and handles the
 * mirror APIs. Without mirrors, it only waits for new images.
 */
import { reject, type Outcome, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { hasInternalPrefix } from '../../../protocol/core/api/internal-topics.ts'
import {
  type MirrorPartitionReport,
  type DescribeMirrorsResponse,
  type MirrorStatus,
  type ReportMirrorRequest,
  type ReportMirrorResponse,
  type StartMirrorResponse,
} from '../core/api/mirrors.ts'
import { type MirrorSettings } from '../../../protocol/core/api/mirror-state.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { findMirrorTopic, rejectSecondRegistry } from '../core/controller/sync.ts'
import { type MirrorsState } from '../core/health.ts'
import { type MirrorRecord } from '../../../cluster/metadata/core/records/mirror.ts'
import {
  type MirrorSelection,
  unmatchedGroupWarnings,
  unmatchedTopicWarnings,
  parseSelection,
  rejectUnmatchable,
} from '../core/names.ts'
import { summarizeNames } from '../../../base/counted.ts'
import { rejectInvalidOauthOptions } from '../core/oauth-options.ts'
import { rejectMisplacedReference } from '../core/secret-references.ts'
import { abortedTransactionsOf, mirrorStatus, type SourceEnds } from '../core/status.ts'
import { TransportFault } from '../../../ports/fault.ts'
import { type Metric } from '../../../ports/telemetry.ts'
import { type MirrorPartition } from './mirror-partition.ts'
import { type MirrorDeps } from './mirror-deps.ts'
import { MirrorRunner } from './mirror-runner.ts'
import { gatherReports } from './reports.ts'
import { findCommits } from './seal.ts'
import { partitionName, SourceCluster, type SourceMetadata } from './source-cluster.ts'
import { orFault, unreachableMessage } from './source-link.ts'
import {
  listGroups,
  describeQuotas,
  type SourceScan,
  scanSource,
  syncRequestOf,
} from './source-scan.ts'

/** How long a describe request waits for the source and for other brokers. */
const describeTimeoutMs = 4000
/** The fraction of a request's remaining time that may be spent waiting for other brokers or the source. */
const deadlineFraction = 0.7
const rolePollMs = 250
const syncMsMin = 100
const syncMsMax = 3_600_000

export class MirrorManager {
  readonly #deps: MirrorDeps
  readonly #runners = new Map<string, MirrorRunner>()
  /** The source clients opened on behalf of requests in flight. */
  readonly #requestClients = new Set<SourceCluster>()

  constructor(deps: MirrorDeps) {
    this.#deps = deps
  }

  /** Reconciles the runners with each new metadata image until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { metadata, applied, ports } = this.#deps
    while (!signal.aborted) {
      this.#reconcile()
      // A replica whose log is being opened or truncated takes its role some time after the image, so poll for it.
      const topics = [...metadata.current().mirrors.topics.values()]
      const isBusy = topics.some(({ phase }) => phase !== 'promoted')
      const timeout = isBusy && { timeout: { clock: ports.clock, ms: rolePollMs } }
      await applied.wait({ signal, ...timeout })
    }
    for (const each of [...this.#runners.values(), ...this.#requestClients]) each.close()
  }

  /**
   * Queries the source before anything is stored, so that a wrong address, password or pattern is rejected immediately.
   */
  async start(
    settings: MirrorSettings,
    { deadlineAtMs }: RequestContext,
  ): Promise<Outcome<StartMirrorResponse>> {
    const { metadata, ports, callController } = this.#deps
    const selection =
      rejectInvalidOauthOptions(settings) ??
      rejectOutOfRange(settings) ??
      rejectMisplacedReference(settings) ??
      rejectUnmatchable(settings) ??
      parseSelection(settings)
    if (!selection.ok) return selection
    const source = new SourceCluster(ports, settings)
    const scan = await this.#withClient(source, this.#timeBudgetMs(deadlineAtMs), async () =>
      this.#scan(source, settings, selection),
    )
    if (scan instanceof TransportFault) return reject('INVALID_CONFIG', unreachableMessage(scan))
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
    const ms = Math.min(describeTimeoutMs / 2, this.#timeBudgetMs(deadlineAtMs))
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
    const msMax = this.#timeBudgetMs(deadlineAtMs)
    const mirrors = await Promise.all(all.map(async (one) => this.#status(one, findsTorn, msMax)))
    const sorted = mirrors.toSorted((one, other) => (one.sourceId < other.sourceId ? -1 : 1))
    return { ok: true, value: { mirrors: sorted } }
  }

  async report(
    { sourceId, aborted, fencesOffsets }: ReportMirrorRequest,
    context: RequestContext,
  ): Promise<Outcome<ReportMirrorResponse>> {
    const { clock } = this.#deps.ports
    const runner = this.#runners.get(sourceId)
    const until = { clock, deadlineAtMs: clock.nowMs() + this.#timeBudgetMs(context.deadlineAtMs) }
    const shards = fencesOffsets && (await this.#deps.fenceOffsets(sourceId, until.deadlineAtMs))
    const copies: MirrorPartitionReport[] = []
    const unread: string[] = []
    for (const mirrored of runner?.partitions() ?? []) {
      const commits = aborted.length === 0 ? [] : await findCommits(mirrored, aborted, until)
      if (commits === undefined) unread.push(partitionName(mirrored.topicPartition()))
      copies.push(reportOf(mirrored, commits ?? []))
    }
    const incomplete = `More transactions may be torn: ${summarizeNames(unread)} could not be read in time.`
    const problems = [
      ...(runner?.coordinator.problems() ?? []),
      ...(unread.length > 0 ? [incomplete] : []),
    ]
    return { ok: true, value: { copies, problems, ...(shards && { coordinator: { shards } }) } }
  }

  metrics(): readonly Metric[] {
    const copies = [...this.#runners.values()].flatMap((runner) => runner.partitions())
    return mirrorMetrics(copies)
  }

  healthState(): MirrorsState {
    const runners = [...this.#runners.values()]
    return {
      partitions: runners
        .flatMap((runner) => runner.partitions())
        .filter((mirror) => mirror.isCopying())
        .map((mirror) => ({
          topic: mirror.hosted.topicName,
          waitReason: mirror.waitReason(),
          lagMs: mirror.lagMs(),
        })),
      scanFailures: runners.flatMap(({ coordinator }) => coordinator.failures()),
    }
  }

  #reconcile(): void {
    const { sources } = this.#deps.metadata.current().mirrors
    for (const [sourceId, runner] of this.#runners) {
      const mirror = sources.get(sourceId)
      if (mirror !== undefined && runner.matches(mirror)) continue
      runner.close()
      this.#runners.delete(sourceId)
    }
    for (const mirror of sources.values()) {
      const known = this.#runners.get(mirror.sourceId)
      const runner = known ?? new MirrorRunner(this.#deps, mirror)
      this.#runners.set(mirror.sourceId, runner)
      runner.reconcile()
      if (known === undefined) runner.start()
    }
  }

  async #scan(
    source: SourceCluster,
    settings: MirrorSettings,
    selection: MirrorSelection,
  ): Promise<SourceScan | Rejection> {
    const sourceMetadata = await source.fetchMetadata()
    if (sourceMetadata.clusterId === this.#deps.identity.clusterId)
      return reject(
        'INVALID_CONFIG',
        `${settings.from} is this cluster itself: specify the address of the source cluster.`,
      )
    const names = [...sourceMetadata.topics.keys()]
      .filter((name) => !hasInternalPrefix(name))
      .toSorted()
    if (!names.some(selection.topics)) {
      const seen = names.length === 0 ? 'It lists no topics.' : `It has ${summarizeNames(names)}.`
      const message = `No topic at ${settings.from} matches ${settings.topics} (the pattern must match the whole name). ${seen}`
      return reject('INVALID_CONFIG', message)
    }
    const image = this.#deps.metadata.current()
    const collision = rejectSecondRegistry(image, sourceMetadata, selection.except)
    if (collision !== undefined) return collision
    // Brokers are reached at their advertised addresses, which may differ from the bootstrap address.
    const opened = await Promise.all(
      [...sourceMetadata.brokers.values()].map(async (address) =>
        orFault(source.link(address).open()),
      ),
    )
    const unreachable = opened
      .filter((one) => one instanceof TransportFault)
      .map(
        ({ message }) =>
          `The source advertises a broker that is unreachable from this cluster: ${message}.`,
      )
    if (unreachable.length === opened.length)
      return reject(
        'INVALID_CONFIG',
        `${unreachable[0] ?? ''} Check advertised.listeners at the source.`,
      )
    const scan = await scanSource(sourceMetadata, selection, settings.copiesAcls)
    if (scan.topics.length === 0) return reject('INVALID_CONFIG', scan.problems.join(' '))
    const unmatched = [
      ...unmatchedTopicWarnings(settings, names),
      ...(await checkGroupPatterns(source, sourceMetadata, settings)),
    ]
    const quotas = await describeQuotas(sourceMetadata.link)
    return {
      ...scan,
      problems: [...unreachable, ...unmatched, ...scan.problems, ...quotas.problems],
    }
  }

  async #status(mirror: MirrorRecord, findsTorn: boolean, msMax: number): Promise<MirrorStatus> {
    const { metadata, nodeConfig, ports } = this.#deps
    const { sourceId, settings, phase } = mirror
    const image = metadata.current()
    const aborted = findsTorn ? abortedTransactionsOf(image, sourceId).map(({ cut }) => cut) : []
    const timeoutMs = Math.min(msMax, describeTimeoutMs)
    const selection = parseSelection(settings)
    const matches = (name: string): boolean =>
      findMirrorTopic(image, name)?.sourceId === sourceId ||
      (phase === 'running' && selection.ok && selection.topics(name))
    const client = new SourceCluster(ports, settings, sourceId)
    const ends = async (): Promise<ReadonlyMap<string, SourceEnds>> =>
      client.listOffsets(await client.fetchMetadata(), matches, timeoutMs / 2)
    const [{ reports, problems }, source] = await Promise.all([
      gatherReports(this.#deps, { sourceId, aborted }, aborted.length > 0 ? msMax : timeoutMs),
      phase === 'stopped' ? undefined : this.#withClient(client, timeoutMs, ends),
    ])
    const context = { image, nodeConfig, mirror, reports }
    if (!(source instanceof TransportFault)) return mirrorStatus({ ...context, source, problems })
    return mirrorStatus({
      ...context,
      source: undefined,
      problems: [unreachableMessage(source), ...problems],
    })
  }

  /** Runs `work` with a client that is dedicated to the request. The client is closed afterwards, or after `msMax`. */
  async #withClient<T>(
    source: SourceCluster,
    msMax: number,
    work: () => Promise<T>,
  ): Promise<T | TransportFault> {
    let timeoutFault: TransportFault | undefined
    const timer = this.#deps.ports.clock.after(msMax, () => {
      timeoutFault = new TransportFault(
        'timeout',
        `it did not respond within ${Math.round(msMax)} ms`,
      )
      source.close()
    })
    this.#requestClients.add(source)
    try {
      const result = await orFault(work())
      return result instanceof TransportFault ? (timeoutFault ?? result) : result
    } finally {
      timer.cancel()
      source.close()
      this.#requestClients.delete(source)
    }
  }

  #timeBudgetMs(deadlineAtMs: number): number {
    return Math.max(
      1,
      Math.floor(deadlineFraction * (deadlineAtMs - this.#deps.ports.clock.nowMs())),
    )
  }
}

function reportOf(
  mirrored: MirrorPartition,
  commits: MirrorPartitionReport['commits'],
): MirrorPartitionReport {
  const { hosted, leaderEpoch, compared } = mirrored
  const problem = mirrored.problem()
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
async function checkGroupPatterns(
  source: SourceCluster,
  { brokers }: SourceMetadata,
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
  return unmatchedGroupWarnings(patterns, names)
}

/**
 * Metrics of the mirror partitions that a broker leads. A scrape sends no request to the source: the values come from
 * the last fetch. Returns no metrics unless at least one partition is in the `copying` phase.
 */
function mirrorMetrics(all: readonly MirrorPartition[]): readonly Metric[] {
  const mirroring = all.filter((mirror) => mirror.topic()?.phase === 'copying')
  if (mirroring.length === 0) return []
  const gauge = (
    name: Metric['name'],
    of: (mirror: MirrorPartition) => number | undefined,
  ): Metric => ({
    name,
    samples: mirroring.flatMap((mirror) => {
      const value = of(mirror)
      const labels = { topic: mirror.hosted.topicName, partition: String(mirror.hosted.partition) }
      return value === undefined ? [] : [{ labels, value }]
    }),
  })
  return [
    gauge('sluice_mirror_behind_offsets', (mirror) => {
      const { progress, hosted } = mirror
      const isFetching = mirror.isCopying() && mirror.waitReason() === undefined
      const end = isFetching ? progress.sourceEndOffset() : undefined
      return end === undefined ? undefined : Math.max(0, end - hosted.state.highWatermark())
    }),
    gauge('sluice_mirror_lag_seconds', (mirror) => mirror.lagMs() / 1000),
    gauge('sluice_mirror_waiting', (mirror) =>
      Number(mirror.isCopying() && mirror.waitReason() !== undefined),
    ),
    gauge('sluice_mirror_stopped', (mirror) => Number(!mirror.isCopying())),
  ]
}
