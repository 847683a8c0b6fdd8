/**
 * A test fixture for the storage engine: one simulated machine with one log directory. It formats and opens the
 * directory, kills the process and cuts the power. This file also has helpers that build batches and read entire logs.
 */
import { present } from '../../../../src/base/assert.ts'
import { utf8 } from '../../../../src/base/bytes.ts'
import {
  clusterId,
  epoch,
  nodeId,
  offset,
  partitionIndex,
  topicId,
  type DirectoryId,
  type Offset,
  type PartitionIndex,
  type TopicId,
} from '../../../../src/base/id.ts'
import { type Random } from '../../../../src/base/random.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { type Ports } from '../../../../src/ports/ports.ts'
import { LogDirectory } from '../../../../src/log/storage/log-directory.ts'
import { sizeOnlyPolicy, type FlushMode } from '../../../../src/log/storage/log-policy.ts'
import { type PartitionLog } from '../../../../src/log/storage/partition-log.ts'
import { type StorageSettings } from '../../../../src/log/storage/storage-settings.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { type SimProcess } from '../../../../src/testkit/sim/runtime/sim-process.ts'
import { SimScheduler, type SimHost } from '../../../../src/testkit/sim/runtime/sim-scheduler.ts'
import { type CrashedDirectory } from './crash-points.ts'

const kib = 1024

/** Small sizes, so that rolls, checkpoints and evictions happen often. */
export const smallStorage: StorageSettings = {
  journalBytes: 64 * kib,
  journalFirstBytes: 32 * kib,
  journalCountMax: 6,
  directBytesMin: 4 * kib,
  directSyncBytesMin: 0,
  ownFileBytesMin: 4 * kib,
  usesDirectIo: true,
  checkpointBytes: 8 * kib,
  extentBytesMin: 0,
  journalKeptCount: 2,
  checkpointRoundFactor: 16,
  checkpointLingerMs: 100,
  tableLingerMs: 50,
  uncheckpointedBytesMax: 96 * kib,
  tailCacheBytes: 24 * kib,
  flushIntervalMs: 20,
  reserveBytes: 0,
  scrubIntervalMs: 0,
  ballastBytes: 0,
  topicWriterCount: 2,
  sharedFileBytes: 32 * kib,
  openFilesMax: 6,
}

/** Draws the storage settings of one seed. */
export function drawSettings(random: Random): StorageSettings {
  const directBytesMin = random.chance(0.5) ? 4 * kib : 1 * kib
  const settings = {
    ...smallStorage,
    directBytesMin,
    checkpointBytes: random.chance(0.5) ? 8 * kib : 2 * kib,
    tailCacheBytes: random.chance(0.4) ? 0 : 24 * kib,
    sharedFileBytes: 8 * kib * (1 + random.below(8)),
    openFilesMax: 2 + random.below(8),
    journalBytes: smallStorage.journalFirstBytes * (1 + random.below(3)),
    flushIntervalMs: 5 + random.below(60),
  }
  // Ranges from giving every large write a dedicated file to giving none.
  return {
    ...settings,
    ...(settings.flushIntervalMs % 3 === 0 && {
      extentBytesMin: 6 * kib,
      journalKeptCount: 3,
      checkpointLingerMs: 10,
    }),
    ownFileBytesMin: (directBytesMin * settings.openFilesMax) / 4,
    directSyncBytesMin: settings.openFilesMax % 4 === 0 ? 2 * directBytesMin : 0,
  }
}

const path = '/sluice/data'
const cluster = clusterId('C'.repeat(22))

type StoragePorts = Pick<Ports, 'files' | 'stores'>

export class StorageFixture {
  readonly scheduler: SimScheduler
  readonly machine: SimMachine
  readonly settings: StorageSettings
  readonly #markEachGroup: boolean
  #process: SimProcess | undefined
  #clock: Clock | undefined
  #directoryId: DirectoryId | undefined

  constructor(options: {
    readonly seed: string | number
    readonly host: SimHost
    readonly settings?: Partial<StorageSettings>
    readonly markEachGroup?: boolean
  }) {
    this.scheduler = new SimScheduler(options)
    this.machine = new SimMachine(this.scheduler, 'disk')
    this.settings = { ...smallStorage, ...options.settings }
    this.#markEachGroup = options.markEachGroup ?? false
  }

  /** Path of the log directory. */
  get path(): string {
    return path
  }

  /** The clock of the current process. */
  get clock(): Clock {
    return present(this.#clock, 'a running process')
  }

  /** Formats the directory in a separate process. */
  async format(): Promise<void> {
    const { ports, process } = this.machine.start()
    const { files, stores, entropy } = ports
    this.#directoryId = await LogDirectory.format({
      files,
      stores,
      entropy,
      path,
      clusterId: cluster,
      nodeId: nodeId(1),
    })
    process.kill()
  }

  /** Starts a process that opens the directory. `wrap` may intercept its storage ports. */
  async open(
    settings: StorageSettings = this.settings,
    wrap: (disk: StoragePorts) => StoragePorts = (disk) => disk,
  ): Promise<LogDirectory> {
    const { ports, process } = this.machine.start()
    this.#process = process
    this.#clock = ports.clock
    const { files, stores } = wrap(ports)
    return LogDirectory.open({
      ports: { ...ports, files, stores },
      path,
      clusterId: cluster,
      nodeId: nodeId(1),
      settings,
      markEachGroup: this.#markEachGroup,
    })
  }

  /** Returns the directory's files and rows as they are on disk now, without recovery. */
  rawContents(): CrashedDirectory {
    const { disk } = this.machine
    const journals = new Map<string, Uint8Array>()
    const segments = new Map<number, Uint8Array>()
    for (const file of disk.filePaths()) {
      const entry = disk.find(file)
      const name = file.slice(file.lastIndexOf('/') + 1)
      if (entry?.type !== 'file') continue
      const { inode } = entry
      if (name.endsWith('.journal')) journals.set(name, inode.read(0, inode.size))
      if (name.endsWith('.segment'))
        segments.set(Number.parseInt(name, 16), inode.read(0, inode.size))
    }
    const table = disk.find(`${path}/table`)
    const rows = table?.type === 'database' ? table.database.rows.map(({ entry }) => entry) : []
    const directoryId = present(this.#directoryId, 'a formatted directory')
    return { directoryId, rows, journals, segments }
  }

  /** Kills the process, like `kill -9`. */
  kill(): void {
    this.machine.kill()
  }

  powerOff(): void {
    this.machine.powerOff()
  }

  /** Lets virtual time pass in the current process. */
  async sleep(ms: number): Promise<void> {
    await new Promise<void>((resolve) => {
      present(this.#process, 'a running process').after(ms, resolve)
    })
  }
}

/** Returns the ID of the fixture's `index`th topic. */
export function topicOf(index: number): TopicId {
  return topicId(`topic${String(index).padStart(17, '0')}`)
}

/** The only partition index that the fixture uses. */
export const partition: PartitionIndex = partitionIndex(0)

/** Creates the log of the `index`th topic, or returns it if it exists. */
export async function createLog(
  directory: LogDirectory,
  index: number,
  flush: FlushMode = 'ack',
  segmentBytes = 64 * kib,
): Promise<PartitionLog> {
  return directory.createLog({
    topicId: topicOf(index),
    partition,
    policy: sizeOnlyPolicy(flush, segmentBytes),
  })
}

/** Builds a batch of `count` records at offset `base`, about `bytes` long. The values repeat `tag`. */
export function createBatch(spec: {
  readonly base: number
  readonly tag: string
  readonly bytes?: number
  readonly count?: number
  readonly epoch?: number
  readonly timestampMs?: number
}): Uint8Array {
  const count = spec.count ?? 1
  const value = new Uint8Array(Math.max(1, Math.floor((spec.bytes ?? 100) / count)))
  const tag = utf8(spec.tag)
  value.set(tag.subarray(0, value.length))
  for (let at = tag.length; at > 0 && at < value.length; at *= 2) value.copyWithin(at, 0, at)
  return encodeBatch({
    records: Array.from({ length: count }, () => ({
      value,
      timestampMs: spec.timestampMs ?? spec.base,
    })),
    baseOffset: offset(spec.base),
    leaderEpoch: epoch(spec.epoch ?? 1),
  })
}

/** Appends one batch at the end of a log. */
export async function appendTo(
  log: PartitionLog,
  tag: string,
  spec: { readonly bytes?: number; readonly count?: number; readonly epoch?: number } = {},
): Promise<Offset> {
  return log.append(createBatch({ base: log.endOffset(), tag, ...spec }))
}

/** Reads a log from its start to its end. */
export async function readAll(
  log: PartitionLog,
  bytesMax = 16 * kib,
): Promise<readonly Uint8Array[]> {
  const slices: Uint8Array[] = []
  let from = log.startOffset()
  while (from < log.endOffset()) {
    const read = await log.read({ from, bytesMax })
    if (read.nextOffset <= from) throw new Error(`nothing at ${from} of ${log.endOffset()}`)
    slices.push(...read.slices)
    from = read.nextOffset
  }
  return slices
}
