/**
 * One attempt to take a restore point, on the broker that coordinates it: cut, upload, publish. The restore point
 * exists once the head lists it. That write is conditional, so it is harmless if two brokers try at once.
 */
import { assert, present } from '../../../../base/assert.ts'
import { type NodeId } from '../../../../base/id.ts'
import { type BackupStepRequest, type BackupStepResponse } from '../../core/api/backup.ts'
import { type CutStep, cutSteps, findUncovered, skippedBy } from '../../core/backup/cut.ts'
import { encodeDocument } from '../../core/backup/json-codec.ts'
import {
  describeGaps,
  leaderlessPartitions,
  type Outage,
  planGaps,
  lastPointsOf,
  withGroupNames,
  withLastPoints,
} from '../../core/backup/partial-point.ts'
import {
  credentialsOf,
  groupsDocument,
  pointDocumentOf,
  hasUserTopics,
  type PointGaps,
  type GroupsDocument,
  pointDocument,
} from '../../core/backup/restore-point.ts'
import {
  assertNextHead,
  nextSequence,
  type PointEntry,
  pointEntryOf,
  withNeededPoints,
  withPoint,
} from '../../core/backup/series.ts'
import { dynamicSetting } from '../../../../config/effective-config.ts'
import { encryptionKeyLengthMin, parseBackupTopics } from '../../core/settings/backup-settings.ts'
import {
  type MetadataImage,
  type TopicImage,
} from '../../../../cluster/metadata/core/image/image.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type SeriesHead, type StoredSeries } from '../tiered/stored-series.ts'
import { AttemptFailure, type BackupDeps, requireStore, unlessDamaged } from './backup-deps.ts'
import { type CutTopics, cutTopics } from '../../core/backup/selection.ts'

type Uploaded = NonNullable<BackupStepResponse['uploaded']>

const stepTimeoutMs = 10_000
const pollRetryMs = 1000
/** An upload continues without its connection, so a few lost polls do not end the attempt. */
const lostPollCountMax = 3
/** A log entry names at most this many gaps. */
const gapCountMax = 10

/**
 * Returns the restore points of the new head. Rejects with `AttemptFailure` or `ObjectStoreFault`. Without
 * `allowsPartial`, an unavailable partition of the cut fails the attempt.
 */
export async function takeRestorePoint(
  deps: BackupDeps,
  series: StoredSeries,
  { head, allowsPartial }: { readonly head: SeriesHead; readonly allowsPartial: boolean },
): Promise<readonly PointEntry[]> {
  const { metadata, nodeConfig, ports, time } = deps
  const before = metadata.current()
  const topics = dynamicSetting(before, nodeConfig, 'backup.topics')
  const pattern = parseBackupTopics(topics)
  if (!pattern.ok) throw new AttemptFailure(pattern.message)
  const scope = new CutScope(before, pattern.matches, allowsPartial)
  await requireStore(deps).ensureChecked()
  const [sequence, atMs] = [nextSequence(head.points), ports.clock.wallMs()]
  const plan = { attemptId: ports.entropy.uuid(), ...series.location, sequence }
  const brokers = new Brokers(deps, { ...plan, topics }, scope)
  try {
    const image = await cutAll(deps, brokers, scope)
    const uploaded = await brokers.upload()
    const groups = uploaded.map((one) => one.groups)
    if (scope.gaps !== undefined) {
      const parts = await Promise.all(groups.map(async (name) => series.read(groupsDocument, name)))
      scope.update(image, { shares: parts.flatMap(({ shares }) => shares) })
    }
    const gaps = scope.gaps && (await withHistory(series, head.points, scope.gaps))
    assert(allowsPartial || gaps === undefined, 'a restore point that must be complete has gaps')
    const partitions = uploaded.flatMap((one) => one.partitions)
    const cut = { topics: scope.included(), partitions, groups, gaps }
    const document = pointDocumentOf(image, nodeConfig, cut)
    const credentials = encryptedCredentials(deps, image)
    const of = { sequence, atMs, uuid: ports.entropy.uuid() }
    const name = await series.write(gaps ? 'partial' : 'point', { ...document, credentials }, of)
    const added = present(pointEntryOf(name), 'a restore point')
    const retentionMs = (await deps.confirmConfigs())
      ? dynamicSetting(deps.metadata.current(), nodeConfig, 'backup.retention.ms')
      : Infinity
    const keepFromMs = time.bounds().earliestMs - retentionMs
    const points = await nextPoints(series, head.points, { added, keepFromMs })
    assertNextHead(head.points, points)
    if (!(await series.swapHead(points, head.version)))
      throw new AttemptFailure('another broker has taken a restore point meanwhile')
    const reason = describeGaps(document, series.location.seriesId).slice(0, gapCountMax).join(' ')
    if (gaps !== undefined)
      ports.telemetry.log('warn', 'restore-point-partial', { sequence, reason })
    return points
  } finally {
    await brokers.abort()
  }
}

/** Performs the steps before the upload. Returns an image that is at least as new as that of every broker. */
async function cutAll(deps: BackupDeps, brokers: Brokers, scope: CutScope): Promise<MetadataImage> {
  let responses: readonly BackupStepResponse[] = []
  for (const step of cutSteps) {
    responses = await brokers.perform(step)
    if (step === 'prepare') scope.addUnready(responses.flatMap(({ unready = [] }) => unready))
  }
  const image = await imageAtLeast(deps, Math.max(...responses.map((one) => one.imageOffset)))
  scope.update(image, {
    transactional: responses.flatMap(({ transactional = [] }) => transactional),
  })
  const uncovered = findUncovered(scope.topics, responses, scope.gaps)
  if (uncovered !== undefined) throw new AttemptFailure(`the leader of ${uncovered} has changed`)
  return image
}

/** Sends the steps of one attempt to the brokers that were unfenced when it began. */
class Brokers {
  readonly #deps: BackupDeps
  readonly #plan: Omit<BackupStepRequest, 'step'>
  readonly #scope: CutScope
  readonly #ids: readonly NodeId[]

  constructor(deps: BackupDeps, plan: Omit<BackupStepRequest, 'step'>, scope: CutScope) {
    const { attemptId, seriesId, sequence, topics } = plan
    const registered = [...deps.metadata.current().brokers.values()]
    this.#deps = deps
    this.#plan = { attemptId, seriesId, sequence, topics }
    this.#scope = scope
    this.#ids = registered.filter(({ isFenced }) => !isFenced).map(({ id }) => id)
  }

  async perform(step: CutStep): Promise<readonly BackupStepResponse[]> {
    return Promise.all(
      this.#ids.map(async (id) => (await this.#call(id, step)) ?? failUnresponsive(id)),
    )
  }

  /** Waits for every broker even if one fails, because the next attempt would interrupt the other uploads. */
  async upload(): Promise<readonly Uploaded[]> {
    const uploads = this.#ids.map(async (id) => this.#awaitUpload(id))
    await Promise.allSettled(uploads)
    return Promise.all(uploads)
  }

  /** A broker that misses this request resumes commits and compaction after a timeout. */
  async abort(): Promise<void> {
    const request = { ...this.#plan, step: 'abort' } as const
    await Promise.all(this.#ids.map(async (id) => this.#deps.callBroker(id, request, pollRetryMs)))
  }

  async #awaitUpload(id: NodeId): Promise<Uploaded> {
    const { ports, background } = this.#deps
    for (let lostCount = 0; lostCount < lostPollCountMax && !background.signal.aborted;) {
      const response = await this.#call(id, 'upload')
      if (response?.uploaded !== undefined) return response.uploaded
      lostCount = response === undefined ? lostCount + 1 : 0
      if (response === undefined) await sleep(ports.clock, pollRetryMs, background.signal)
    }
    return failUnresponsive(id)
  }

  async #call(id: NodeId, step: CutStep): Promise<BackupStepResponse | undefined> {
    const request = { ...this.#plan, ...this.#scope.skipped(), step }
    const outcome = await this.#deps.callBroker(id, request, stepTimeoutMs)
    if (outcome?.ok === false) throw new AttemptFailure(`broker ${id}: ${outcome.message}`)
    return outcome?.value
  }
}

function failUnresponsive(id: NodeId): never {
  throw new AttemptFailure(`broker ${id} does not respond`)
}

async function imageAtLeast(deps: BackupDeps, offset: number): Promise<MetadataImage> {
  const { metadata, ports, background } = deps
  const wait = { timeout: { clock: ports.clock, ms: stepTimeoutMs }, signal: background.signal }
  if (await metadata.published.until(() => metadata.current().offset >= offset, wait))
    return metadata.current()
  throw new AttemptFailure('the metadata of this broker is behind that of other brokers')
}

/** Omits the credentials if the key is too short. Failing instead would leave the records without a backup too. */
function encryptedCredentials(
  { nodeConfig, ports }: BackupDeps,
  image: MetadataImage,
): Uint8Array | undefined {
  if (image.users.size === 0) return undefined
  const key = nodeConfig.settings['backup.encryption.key']
  if (key.trim().length >= encryptionKeyLengthMin && ports.cipher !== undefined)
    return ports.cipher.encrypt(key, encodeDocument(credentialsOf(image)))
  const reason = `Set backup.encryption.key to at least ${encryptionKeyLengthMin} random characters on all nodes to back up the credentials of users.`
  ports.telemetry.log('warn', 'backup-omits-credentials', { userCount: image.users.size, reason })
  return undefined
}

/**
 * Tracks what one attempt includes and leaves out, as the brokers' responses arrive. The constructor and every update
 * throw `AttemptFailure` if the cut has gaps that the attempt may not have.
 */
class CutScope {
  /** The selected topics, including those in `gaps`. */
  topics: CutTopics = { copied: [], coordinators: [] }
  gaps: PointGaps | undefined
  readonly #matches: (name: string) => boolean
  readonly #allowsPartial: boolean
  #image: MetadataImage
  #outage: Outage

  constructor(image: MetadataImage, matches: (name: string) => boolean, allowsPartial: boolean) {
    this.#image = image
    this.#matches = matches
    this.#allowsPartial = allowsPartial
    this.#outage = { unavailable: leaderlessPartitions(image) }
    this.update(image, {})
  }

  /** An attempt that must be complete ignores these, because most are ready by the time their end offset is read. */
  addUnready(unready: Outage['unavailable']): void {
    if (unready.length === 0 || !this.#allowsPartial) return
    this.update(this.#image, { unavailable: [...this.#outage.unavailable, ...unready] })
  }

  update(image: MetadataImage, learned: Partial<Outage>): void {
    const before = this.gaps
    this.#image = image
    this.#outage = { ...this.#outage, ...learned }
    this.topics = cutTopics(image, this.#matches)
    this.gaps = planGaps(image, this.topics, this.#outage)
    // Brokers may have skipped a topic that a newer image no longer ties to a gap. They have not covered it.
    const included = new Set(this.included().map(({ id }) => id))
    if (before?.topics.some(({ id }) => included.has(id)) === true)
      throw new AttemptFailure('the topics have changed during a partial restore point')
    if (this.gaps === undefined) return
    const { reason = '' } = this.gaps.topics[0] ?? this.gaps.coordinators[0] ?? {}
    if (!this.#allowsPartial) throw new AttemptFailure(reason)
    if (
      hasUserTopics({ topics: this.topics.copied }) &&
      !hasUserTopics({ topics: this.included() })
    )
      throw new AttemptFailure(`no selected topic can be backed up, because ${reason}`)
  }

  included(): readonly TopicImage[] {
    const missing = new Set(this.gaps?.topics.map(({ id }) => id))
    return this.topics.copied.filter(({ id }) => !missing.has(id))
  }

  skipped(): ReturnType<typeof skippedBy> {
    return skippedBy(this.#image, this.#outage, this.gaps)
  }
}

/**
 * Adds to a partial restore point where the missing topics can be found, and which groups the missing shards had. Skips
 * corrupt documents.
 */
async function withHistory(
  series: StoredSeries,
  points: readonly PointEntry[],
  gaps: PointGaps,
): Promise<PointGaps> {
  const located = withLastPoints(gaps, await newestReadable(series, points))
  if (gaps.coordinators.length === 0) return located
  const complete = await newestReadable(
    series,
    points.filter(({ isPartial }) => !isPartial),
  )
  const reads = (complete?.document.groups ?? []).map(async (name) =>
    unlessDamaged(series.read(groupsDocument, name)),
  )
  const groups = (await Promise.all(reads)).flatMap((one): GroupsDocument | [] => one ?? [])
  return withGroupNames(located, groups)
}

/** Returns the restore points of the next head. Nothing expires while it is unknown what the oldest one needs. */
async function nextPoints(
  series: StoredSeries,
  points: readonly PointEntry[],
  { added, keepFromMs }: { readonly added: PointEntry; readonly keepFromMs: number },
): Promise<readonly PointEntry[]> {
  const retained = withPoint(points, added, keepFromMs)
  const [oldest = added] = retained
  if (!oldest.isPartial) return retained
  const document = await unlessDamaged(series.read(pointDocument, oldest.name))
  if (document === undefined) return [...points, added]
  return withNeededPoints(points, retained, lastPointsOf(document))
}

async function newestReadable(
  series: StoredSeries,
  points: readonly PointEntry[],
): Promise<Parameters<typeof withLastPoints>[1]> {
  for (const { name } of points.toReversed()) {
    const document = await unlessDamaged(series.read(pointDocument, name))
    if (document !== undefined) return { name, document }
  }
  return undefined
}
