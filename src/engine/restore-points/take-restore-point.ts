/**
 * One attempt to take a restore point, on the broker that coordinates it: cut, upload, publish. The restore point
 * exists once the head lists it. That write is conditional, so it is harmless if two brokers try at once.
 */
import { present } from '../../base/assert.ts'
import { type NodeId } from '../../base/id.ts'
import { type BackupStepRequest, type BackupStepResponse } from '../../core/api/backup.ts'
import { type CutStep, cutSteps, findLeaderless, findUncovered } from '../../core/backup/cut.ts'
import { encodeDocument } from '../../core/backup/json-codec.ts'
import { credentialsOf, pointDocumentOf } from '../../core/backup/restore-point.ts'
import { cutTopics, withCompanionNames } from '../../core/backup/selection.ts'
import { nextSequence, type PointEntry, pointEntryOf, withPoint } from '../../core/backup/series.ts'
import { parseBackupTopics } from '../../core/config/backup-topics.ts'
import { dynamicSetting } from '../../core/config/effective-config.ts'
import { encryptionKeyLengthMin } from '../../core/config/settings/backup-settings.ts'
import { type MetadataImage } from '../../core/metadata/image/image.ts'
import { sleep } from '../runtime/sleep.ts'
import { type SeriesHead, type StoredSeries } from '../tiered/stored-series.ts'
import { AttemptFailure, type BackupDeps, requireStore } from './backup-deps.ts'

type Uploaded = NonNullable<BackupStepResponse['uploaded']>

const stepTimeoutMs = 10_000
const pollRetryMs = 1000
/** An upload continues without its connection, so a few lost polls do not end the attempt. */
const lostPollCountMax = 3

/** Returns the restore points of the new head. Rejects with `AttemptFailure` or `ObjectStoreFault`. */
export async function takeRestorePoint(
  deps: BackupDeps,
  series: StoredSeries,
  head: SeriesHead,
): Promise<readonly PointEntry[]> {
  const { metadata, viewer, ports, time } = deps
  const before = metadata.current()
  const topics = dynamicSetting(before, viewer, 'backup.topics')
  const pattern = parseBackupTopics(topics)
  if (!pattern.ok) throw new AttemptFailure(pattern.message)
  const leaderless = findLeaderless(cutTopics(before, pattern.matches))
  if (leaderless !== undefined) throw new AttemptFailure(`${leaderless} has no leader`)
  await requireStore(deps).ensureChecked()
  const [sequence, atMs] = [nextSequence(head.points), ports.clock.wallMs()]
  const plan = { attemptId: ports.entropy.uuid(), ...series.location, sequence }
  const brokers = new Brokers(deps, { ...plan, topics: withCompanionNames(before, topics) })
  try {
    let responses: readonly BackupStepResponse[] = []
    for (const step of cutSteps) responses = await brokers.perform(step)
    const image = await imageAtLeast(deps, Math.max(...responses.map((one) => one.imageOffset)))
    const cut = cutTopics(image, pattern.matches)
    const uncovered = findUncovered(cut, responses)
    if (uncovered !== undefined) throw new AttemptFailure(`the leader of ${uncovered} has changed`)
    const uploaded = await brokers.upload()
    const document = pointDocumentOf(image, viewer, {
      topics: cut.copied,
      partitions: uploaded.flatMap(({ partitions }) => partitions),
      groups: uploaded.map(({ groups }) => groups),
    })
    const credentials = encryptedCredentials(deps, image)
    const of = { sequence, atMs, uuid: ports.entropy.uuid() }
    const name = await series.write('point', { ...document, credentials }, of)
    const keepFromMs =
      time.bounds().earliestMs - dynamicSetting(image, viewer, 'backup.retention.ms')
    const points = withPoint(
      head.points,
      present(pointEntryOf(name), 'a restore point'),
      keepFromMs,
    )
    if (await series.swapHead(points, head.version)) return points
    throw new AttemptFailure('another broker has taken a restore point meanwhile')
  } finally {
    await brokers.abort()
  }
}

/** Sends the steps of one attempt to the brokers that were unfenced when it began. */
class Brokers {
  readonly #deps: BackupDeps
  readonly #plan: Omit<BackupStepRequest, 'step'>
  readonly #ids: readonly NodeId[]

  constructor(deps: BackupDeps, plan: Omit<BackupStepRequest, 'step'>) {
    const { attemptId, seriesId, sequence, topics } = plan
    const registered = [...deps.metadata.current().brokers.values()]
    this.#deps = deps
    this.#plan = { attemptId, seriesId, sequence, topics }
    this.#ids = registered.filter(({ isFenced }) => !isFenced).map(({ id }) => id)
  }

  async perform(step: CutStep): Promise<readonly BackupStepResponse[]> {
    return Promise.all(this.#ids.map(async (id) => (await this.#call(id, step)) ?? silent(id)))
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
    return silent(id)
  }

  async #call(id: NodeId, step: CutStep): Promise<BackupStepResponse | undefined> {
    const outcome = await this.#deps.callBroker(id, { ...this.#plan, step }, stepTimeoutMs)
    if (outcome?.ok === false) throw new AttemptFailure(`broker ${id}: ${outcome.message}`)
    return outcome?.value
  }
}

function silent(id: NodeId): never {
  throw new AttemptFailure(`broker ${id} does not respond`)
}

async function imageAtLeast(deps: BackupDeps, offset: number): Promise<MetadataImage> {
  const { metadata, ports, background } = deps
  const wait = { timeout: { clock: ports.clock, ms: stepTimeoutMs }, signal: background.signal }
  if (await metadata.published.until(() => metadata.current().offset >= offset, wait))
    return metadata.current()
  throw new AttemptFailure('the metadata of this broker is behind that of other brokers')
}

/** A key that is too short leaves the credentials out, because records matter more than users. */
function encryptedCredentials(
  { viewer, ports }: BackupDeps,
  image: MetadataImage,
): Uint8Array | undefined {
  if (image.users.size === 0) return undefined
  const key = viewer.settings['backup.encryption.key']
  if (key.trim().length >= encryptionKeyLengthMin && ports.cipher !== undefined)
    return ports.cipher.encrypt(key, encodeDocument(credentialsOf(image)))
  const reason = `Set backup.encryption.key to at least ${encryptionKeyLengthMin} random characters on all nodes to back up the credentials of users.`
  ports.telemetry.log('warn', 'backup-omits-credentials', { userCount: image.users.size, reason })
  return undefined
}
