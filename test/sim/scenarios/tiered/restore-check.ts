/**
 * Checks backup and restore. The bucket is copied at a random moment of a seed, as a disaster would leave it. At the
 * end, each topic is restored from that copy under a new name, with store faults and interruptions, and is compared
 * with the original:
 *
 * - B1: the restored topic has the original's records at their offsets, up to the end of the backup, and none after it.
 * - B2: a read_committed consumer gets the same records from both, except those of transactions that have no marker in
 *   the backup. The restore reports their partitions.
 * - B3: a group gets back its offset and commit metadata. An offset at or beyond the end of the backup becomes the log
 *   end offset, which follows the restore's control batches. An offset beyond the backup is reported.
 */
import { present } from '../../../../src/base/assert.ts'
import { textOf } from '../../../../src/base/bytes.ts'
import { crc32c } from '../../../../src/base/crc32c.ts'
import { partitionIndex } from '../../../../src/base/id.ts'
import { type Random } from '../../../../src/base/random.ts'
import { type Isolation } from '../../../../src/protocol/core/api/fetch.ts'
import { groupsDirectory } from '../../../../src/features/tiered-storage/core/tiered/keys.ts'
import {
  BackupReader,
  type TopicBackup,
} from '../../../../src/features/tiered-storage/restore/backup-reader.ts'
import {
  type NotRestored,
  topicDifferences,
} from '../../../../src/features/tiered-storage/restore/not-restored.ts'
import {
  type RestoredTopic,
  restoreTopic,
} from '../../../../src/features/tiered-storage/restore/restore.ts'
import { PortableClient } from '../../../portable-client.ts'
import { CoordinatorClient } from '../../../../src/client/cluster/coordinator-client.ts'
import { ObjectStoreFault } from '../../../../src/ports/fault.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { Bucket } from '../../../../src/features/tiered-storage/broker/tiered/bucket.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'
import { SimObjectStore } from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { storedBatches, unfinishedOffsets } from './stored-batches.ts'

const group = 'backup-check'
const metadata = 'commit metadata'
const timeoutMs = 30_000
const pollMs = 100
const interruptionChance = 0.05
const storeFaultChance = 0.05
const attemptCountMax = 10
/** The restored topic must not change while it is compared. */
const config = { 'remote.storage.enable': 'false', 'retention.ms': '-1', 'retention.bytes': '-1' }

interface SeenRecord {
  readonly partition: number
  readonly offset: number
  readonly text: string
}

class Interruption extends Error {
  override readonly name = 'Interruption'
}

export class RestoreCheck {
  readonly #context: WorkloadContext
  readonly #client: PortableClient
  readonly #random: Random
  readonly #copy: SimObjectStore

  constructor(context: WorkloadContext) {
    this.#context = context
    // The client first connects after the faults, as the restore command's new process would.
    const bootstrap = context.cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    this.#client = new PortableClient(context.cluster.clientPorts(), { bootstrap })
    this.#random = context.cluster.scheduler.random.fork('restore')
    this.#copy = new SimObjectStore(context.cluster.scheduler)
  }

  /** Copies the bucket as it is now, replacing any earlier copy. */
  takeBackup(): void {
    this.#copy.objects.clear()
    for (const [key, bytes] of this.#context.cluster.find(SimObjectStore).objects)
      this.#copy.objects.set(key, bytes)
  }

  /** Called once the cluster has healed and the workload has ended. */
  async check(): Promise<readonly Violation[]> {
    const { machine, ports } = this.#context.cluster.clientMachine()
    const store = this.#copy.portOf(present(machine.process(), 'the process of the restore'))
    const { clock, entropy } = ports
    const backups = new BackupReader(
      new Bucket({ store, clock, entropy, timeoutMs, signal: new AbortController().signal }),
    )
    const { topics, unreadable } = await backups.list()
    const violations = [...unreadable, ...topics.flatMap(({ damaged }) => damaged)].map(
      ({ reason }) => ({ rule: 'B1', message: `the backup is corrupt: ${reason}` }),
    )
    for (const backup of topics) {
      const committed = await this.#commitAtEnd(backup)
      const restored = await this.#restore(backups, backup)
      const reported = await topicDifferences(
        { admin: this.#client.admin, backups },
        { backup, restored },
      )
      violations.push(
        ...(await this.#compareRecords(backup, restored, reported)),
        ...(await this.#compareCommit(restored, committed, reported)),
      )
      this.#context.count('restores')
    }
    await this.#client.close()
    return violations
  }

  /** Commits the end of partition 0 and adds that commit to the copy, as if offsets had been uploaded after the last records. */
  async #commitAtEnd({ spec: topicInfo }: TopicBackup): Promise<number> {
    const { admin } = this.#client
    const { clock } = this.#context.cluster
    const objectStore = this.#context.cluster.find(SimObjectStore)
    const { id: topicId } = await admin.describeTopic(topicInfo.name)
    const offset = present(
      (await admin.listOffsets(topicInfo.name, { type: 'latest' }))[0]?.offset,
      'an end',
    )
    const partitions = [{ topicId, partition: partitionIndex(0), offset, metadata }]
    await this.#coordinator().request(
      'commit-offsets',
      { groupId: group, partitions },
      this.#deadline(),
    )
    for (let waitedMs = 0; waitedMs < timeoutMs; waitedMs += pollMs) {
      const found = [...objectStore.objects].find(
        ([key, bytes]) =>
          key.includes(`${topicId}/${groupsDirectory}`) && textOf(bytes).includes(group),
      )
      if (found !== undefined) {
        this.#copy.objects.set(...found)
        break
      }
      await sleep(clock, pollMs)
    }
    return offset
  }

  async #restore(backups: BackupReader, backup: TopicBackup): Promise<RestoredTopic> {
    const name = `${backup.spec.name}-restored`
    for (let attempt = 1; ; attempt++) {
      const injectsFaults = attempt < attemptCountMax
      this.#copy.faults = () => {
        if (!injectsFaults || !this.#random.chance(storeFaultChance)) return undefined
        return this.#random.chance(0.5) ? 'garbled' : 'unanswered'
      }
      const onCopied = (): void => {
        if (injectsFaults && this.#random.chance(interruptionChance)) throw new Interruption()
      }
      try {
        return await restoreTopic(
          this.#client,
          { backups, backup },
          { name, config, timeoutMs, onCopied },
        )
      } catch (cause) {
        const mayResume = cause instanceof Interruption || cause instanceof ObjectStoreFault
        if (!injectsFaults || !mayResume) throw cause
        this.#context.count('restores resumed')
      } finally {
        this.#copy.faults = () => undefined
      }
    }
  }

  async #compareRecords(
    { spec: topicInfo }: TopicBackup,
    { name }: RestoredTopic,
    reported: readonly NotRestored[],
  ): Promise<readonly Violation[]> {
    const violations: Violation[] = []
    const { id: topicId } = await this.#client.admin.describeTopic(topicInfo.name)
    const aborted = reported.find(({ kind }) => kind === 'transactions')?.names ?? []
    for (const isolation of ['uncommitted', 'committed'] as const) {
      const [original, copy] = [
        await this.#read(topicInfo.name, isolation),
        await this.#read(name, isolation),
      ]
      // Queried after the read, because retention may have advanced the log start meanwhile.
      const starts = await this.#client.admin.listOffsets(topicInfo.name, { type: 'earliest' })
      for (const { partition, offset: start = 0 } of starts) {
        const { end = 0, bytes = new Uint8Array() } =
          storedBatches(this.#copy, { topicId, partition }) ?? {}
        const isReported = isolation === 'committed' && aborted.includes(`${name}-${partition}`)
        const unfinished = new Set(isReported ? unfinishedOffsets(bytes) : [])
        const within = (records: readonly SeenRecord[]): readonly string[] =>
          records.flatMap((one) =>
            one.partition === partition && one.offset >= start && one.offset < end
              ? [one.text]
              : [],
          )
        const [expected, found] = [
          new Set(within(original.filter(({ offset }) => !unfinished.has(offset)))),
          new Set(within(copy)),
        ]
        const beyond = copy.find((one) => one.partition === partition && one.offset >= end)
        const extra = beyond?.text ?? [...found].find((text) => !expected.has(text))
        const lacking = [...expected].find((text) => !found.has(text))
        if (extra === undefined && lacking === undefined) continue
        const message = `${name}-${partition} ${extra === undefined ? 'lacks' : 'adds'} ${extra ?? lacking ?? ''}`
        violations.push({ rule: isolation === 'committed' ? 'B2' : 'B1', message })
      }
    }
    return violations
  }

  async #compareCommit(
    { name, partitions }: RestoredTopic,
    committed: number,
    reported: readonly NotRestored[],
  ): Promise<readonly Violation[]> {
    const { id } = await this.#client.admin.describeTopic(name)
    const request = { groupId: group, partitions: 'all', isStableRequired: false } as const
    const fetched = await this.#coordinator().request('fetch-offsets', request, this.#deadline())
    const found = fetched.ok
      ? fetched.value.partitions.find(({ topicId }) => topicId === id)?.committed
      : undefined
    const end = partitions[0]?.end ?? 0
    const [latest] = await this.#client.admin.listOffsets(name, { type: 'latest' })
    const logEnd = present(latest?.offset, 'an end')
    const isReported = reported.some(
      ({ kind, names }) => kind === 'group-offsets' && names.includes(group),
    )
    if (
      found?.offset ===
        (Math.max(committed, partitions[0]?.start ?? 0) < end ? committed : logEnd) &&
      found.metadata === metadata &&
      isReported === committed > end
    )
      return []
    const message = `${group} had committed ${committed}, and has ${JSON.stringify(found)} in ${name}, whose backup ends at ${end} and log at ${logEnd}; reported: ${String(isReported)}`
    return [{ rule: 'B3', message }]
  }

  async #read(topic: string, isolation: Isolation): Promise<readonly SeenRecord[]> {
    const consumer = this.#client.consumer({ from: 'earliest', isolation })
    const records: SeenRecord[] = []
    for await (const record of consumer.subscribe(topic, { until: 'end' })) {
      const { partition, offset, timestampMs, key, value } = record
      const sums = [key, value].map((bytes) =>
        bytes instanceof Uint8Array ? crc32c(bytes) : 'null',
      )
      records.push({
        partition,
        offset,
        text: `offset ${offset} (time ${timestampMs}, checksums ${sums.join()})`,
      })
    }
    await consumer.close()
    return records
  }

  #coordinator(): CoordinatorClient {
    return new CoordinatorClient(this.#client.connection(), { type: 'group', key: group })
  }

  #deadline(): { readonly atMs: number } {
    return { atMs: this.#client.connection().ports.clock.nowMs() + timeoutMs }
  }
}
