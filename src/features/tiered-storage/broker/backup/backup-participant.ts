/**
 * Handles `backup-step` on every broker. It takes part in one attempt at a time: a new attempt ends the previous one,
 * and so does the silence of the broker that coordinates it.
 */
import { isUuid, partitionKey } from '../../../../base/id.ts'
import {
  type BackupStepRequest,
  type BackupStepResponse,
  type PartitionCopy,
} from '../../core/api/backup.ts'
import { type Outcome, reject } from '../../../../protocol/core/api/error-code.ts'
import { type PointDocument, pointDocument } from '../../core/backup/restore-point.ts'
import { nextSequence } from '../../core/backup/series.ts'
import { type HostedPartition } from '../../../../log/partitions/hosted-partition.ts'
import { type Timer } from '../../../../ports/clock.ts'
import { ObjectStoreFault } from '../../../../ports/fault.ts'
import { Notifier } from '../../../../runtime/notifier.ts'
import { mapBounded, Semaphore } from '../../../../runtime/semaphore.ts'
import { type StoredSeries } from '../tiered/stored-series.ts'
import {
  AttemptFailure,
  type BackupDeps,
  openSeries,
  reasonOf,
  requireStore,
  unlessDamaged,
} from './backup-deps.ts'
import { unlessHung } from '../../../../runtime/disk-hang.ts'
import { type PartitionId, BrokerCut, type LedPartition } from './broker-cut.ts'
import { PartitionCopier } from './partition-copier.ts'

type Uploaded = NonNullable<BackupStepResponse['uploaded']>

interface Attempt {
  readonly cut: BrokerCut
  lease?: Timer
  /** A string is the reason why the upload failed. */
  upload?: { result?: Uploaded | string }
}

/** An attempt ends if no request arrives for this long. */
const leaseMs = 30_000
/** Each copy holds one object in memory. */
const copyConcurrencyMax = 4

export class BackupParticipant {
  readonly #deps: BackupDeps
  readonly #uploadEnded = new Notifier()
  /** The upload of an attempt that has ended may still be finishing an object. */
  readonly #uploads = new Semaphore({ concurrencyMax: 1, queueCountMax: Infinity })
  #attempt: Attempt | undefined
  #copiers = { seriesId: '', byPartition: new WeakMap<HostedPartition, PartitionCopier>() }

  constructor(deps: BackupDeps) {
    this.#deps = deps
  }

  async handle(
    request: BackupStepRequest,
    deadlineAtMs: number,
  ): Promise<Outcome<BackupStepResponse>> {
    if (!isUuid(request.seriesId)) return reject('INVALID_REQUEST', 'The series ID is invalid.')
    if (request.step === 'prepare') {
      this.close()
      this.#attempt = { cut: new BrokerCut(this.#deps, request) }
    }
    const attempt = this.#attempt
    if (attempt?.cut.request.attemptId !== request.attemptId)
      return reject('NOT_READY', 'the attempt was replaced, or the broker has restarted')
    attempt.lease?.cancel()
    attempt.lease = this.#deps.ports.clock.after(leaseMs, () => {
      this.#end(attempt)
    })
    try {
      const value = await this.#perform(attempt, request, deadlineAtMs)
      return { ok: true, value: { imageOffset: this.#deps.metadata.current().offset, ...value } }
    } catch (cause) {
      this.#end(attempt)
      return reject('NOT_READY', reasonOf(cause))
    }
  }

  pausesCompaction(hosted: HostedPartition): boolean {
    return this.#attempt?.cut.uncopied.has(hosted) === true
  }

  close(): void {
    if (this.#attempt !== undefined) this.#end(this.#attempt)
  }

  #end(attempt: Attempt): void {
    attempt.lease?.cancel()
    attempt.cut.end()
    if (this.#attempt === attempt) this.#attempt = undefined
  }

  async #perform(
    attempt: Attempt,
    request: BackupStepRequest,
    deadlineAtMs: number,
  ): Promise<Omit<BackupStepResponse, 'imageOffset'>> {
    const [{ cut }, { step }] = [attempt, request]
    requireStore(this.#deps)
    cut.skip(request)
    if (step === 'upload') return { led: [], ...(await this.#awaitUpload(attempt, deadlineAtMs)) }
    if (step === 'abort') this.#end(attempt)
    else await cut.perform(step, deadlineAtMs)
    const isResumed = step === 'resume'
    const unready = step === 'prepare' ? cut.unready() : []
    const transactional =
      isResumed && request.skippedShards !== undefined ? cut.transactional() : []
    return {
      led: isResumed ? cut.led.map(({ hosted }) => idOf(hosted)) : [],
      ...(unready.length > 0 && { unready: unready.map(idOf) }),
      ...(transactional.length > 0 && { transactional: transactional.map(idOf) }),
    }
  }

  /** Starts the upload, and waits for half of the request's timeout. */
  async #awaitUpload(
    attempt: Attempt,
    deadlineAtMs: number,
  ): Promise<Pick<BackupStepResponse, 'uploaded'>> {
    const { background, ports } = this.#deps
    if (!attempt.cut.isComplete()) throw new AttemptFailure('the step upload is out of order')
    const isStarted = attempt.upload !== undefined
    const upload = (attempt.upload ??= {})
    if (!isStarted)
      background.spawn('backup-upload', async () => {
        upload.result = await this.#uploads
          .run(async () => this.#upload(attempt.cut))
          .catch(reasonOf)
        attempt.cut.end()
        this.#uploadEnded.notify()
      })
    const timeout = { clock: ports.clock, ms: (deadlineAtMs - ports.clock.nowMs()) / 2 }
    const wait = { timeout, signal: background.signal }
    await this.#uploadEnded.until(() => upload.result !== undefined, wait)
    if (typeof upload.result === 'string') throw new AttemptFailure(upload.result)
    return upload.result === undefined ? {} : { uploaded: upload.result }
  }

  async #upload(cut: BrokerCut): Promise<Uploaded> {
    const { seriesId, sequence } = cut.request
    const { clock, entropy } = this.#deps.ports
    const series = openSeries(this.#deps, seriesId)
    const previous = await previousCopies(series, sequence)
    const newCount = ({ hosted, start, end = start }: LedPartition): number =>
      end - (previous.get(partitionKey(hosted))?.end ?? start)
    // Small increments go first, so that they are copied before a purge of their topic can fail the attempt.
    const copied = cut.led
      .filter(({ topic }) => topic !== undefined)
      .toSorted((one, other) => newCount(one) - newCount(other))
    const failures: string[] = []
    const partitions = await mapBounded(copyConcurrencyMax, copied, async (each) => {
      const check = (): void => {
        cut.check(each)
      }
      try {
        await unlessHung([each.hosted.log.directory()], async () => each.hosted.compaction)
        check()
        const { manifest } = previous.get(partitionKey(each.hosted)) ?? {}
        const job = { series, sequence, source: cut.sourceOf(each), previous: manifest, check }
        return [await this.#copierOf(each.hosted, series).copy(job)]
      } catch (cause) {
        failures.push(reasonOf(cause))
        // Other partitions continue, because the next attempt reuses their objects, unless the store itself fails.
        if (cause instanceof ObjectStoreFault) cut.end()
        return []
      } finally {
        cut.uncopied.delete(each.hosted)
      }
    })
    if (failures[0] !== undefined) throw new AttemptFailure(failures[0])
    const of = { sequence, atMs: clock.wallMs(), uuid: entropy.uuid() }
    return { partitions: partitions.flat(), groups: await series.write('groups', cut.groups(), of) }
  }

  #copierOf(hosted: HostedPartition, series: StoredSeries): PartitionCopier {
    const { seriesId } = series.location
    if (this.#copiers.seriesId !== seriesId)
      this.#copiers = { seriesId, byPartition: new WeakMap() }
    const { byPartition } = this.#copiers
    return byPartition.getOrInsertComputed(
      hosted,
      () => new PartitionCopier(this.#deps, hosted, series),
    )
  }
}

function idOf({ topicId, partition }: PartitionId): BackupStepResponse['led'][number] {
  return { topicId, partition }
}

/**
 * Returns the partitions of the restore point before `sequence`, and the last copies of the topics that it lacks. What
 * is corrupt is copied again.
 */
async function previousCopies(
  series: StoredSeries,
  sequence: number,
): Promise<ReadonlyMap<string, PartitionCopy>> {
  const { points } = await series.head()
  if (nextSequence(points) !== sequence)
    throw new AttemptFailure(
      `restore point ${sequence} is not the next one in this broker's store: check that all brokers have the same remote.log.storage.url`,
    )
  const read = async (name: string | undefined): Promise<PointDocument | undefined> =>
    name === undefined ? undefined : unlessDamaged(series.read(pointDocument, name))
  const point = await read(points.at(-1)?.name)
  const topics = [...(point?.topics ?? [])]
  for (const [name, missing] of Map.groupBy(
    point?.partial?.topics ?? [],
    (one) => one.lastPoint ?? '',
  )) {
    // Only the objects of a listed restore point are safe from a sweep.
    const last = await read(points.find((one) => one.name === name)?.name)
    const ids = new Set(missing.map(({ id }) => id))
    topics.push(...(last?.topics ?? []).filter(({ id }) => ids.has(id)))
  }
  const copies = topics.flatMap(({ partitions }) => partitions)
  return new Map(copies.map((copy) => [partitionKey(copy), copy]))
}
