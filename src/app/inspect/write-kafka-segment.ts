/**
 * Exports one log as an Apache Kafka segment file. Sluice stores batches in Kafka's format, so the file is just the
 * log's batches in order, and Kafka's tools can read it.
 */
import { type FileHandle, mkdir, open, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { metadataTopicId } from '../../cluster/raft/core/metadata-topic.ts'
import { type Offset } from '../../base/id.ts'
import { baseOffset, forEachBatch } from '../../protocol/core/record/batch-header.ts'
import { verifyBatch } from '../../protocol/core/record/verify-batch.ts'
import { systemCodeOf } from '../../host/system/files/file-fault.ts'
import { segmentFileName } from '../../log/storage/files/segment-files.ts'
import { type PartitionLog } from '../../log/storage/partition-log.ts'
import { selectLogs } from './select-logs.ts'
import { withDirectoryCopy } from './directory-copy.ts'
import { dumpLogDirectory } from './dump-log-directory.ts'
import { metadataBeside } from './topic-names.ts'

/** The log to export, and its destination. */
export interface SegmentExportOptions {
  /** A log directory. */
  readonly path: string
  /**
   * A new file, or a directory in which the file gets the name that Kafka expects. A path that ends in `/` is created
   * as a directory.
   */
  readonly target: string
  /** A topic name or ID. Optional if the directory has only one log. */
  readonly topic?: string
  /** Default: partition 0 of the named topic. */
  readonly partition?: number
  /** The metadata log that resolves the topic name. Default: the one next to the directory. */
  readonly metadata?: string | undefined
}

export interface WrittenSegment {
  readonly file: string
  readonly startOffset: Offset
  readonly endOffset: Offset
  readonly batches: number
  readonly bytes: number
}

const readBytesMax = 4_194_304

/** Exports the log. On failure it rejects and leaves no partial file. */
export async function writeKafkaSegment(options: SegmentExportOptions): Promise<WrittenSegment> {
  const { topicId, partition, others } = await findLog(options)
  return withDirectoryCopy(
    options.path,
    { kind: 'data', without: (name) => others.has(name) },
    async (directory) => {
      const log = directory
        .logs()
        .find((one) => one.topicId === topicId && one.partition === partition)
      if (log === undefined)
        throw new Error(`${options.path}: the log was deleted during the export`)
      return write(log, options.target)
    },
  )
}

/** Finds the log's topic and partition, and the segment files that hold none of its records. */
async function findLog({ path, topic, partition, metadata }: SegmentExportOptions): Promise<{
  readonly topicId: string
  readonly partition: number
  readonly others: ReadonlySet<string>
}> {
  const rows = await dumpLogDirectory(path)
  const filter = { topic, partition: partition ?? (topic === undefined ? undefined : 0) }
  const [found, ...more] = await selectLogs(metadata ?? metadataBeside(path), rows, filter)
  if (more.length > 0)
    throw new Error(
      `${path} contains ${more.length + 1} logs: select one with --topic and --partition`,
    )
  if (found === undefined)
    throw new Error(`${path} contains no such log: see sluice log dump ${path}`)
  const extents = rows.filter(({ row }) => row === 'extent')
  const ours = extents.filter(({ logId }) => logId === found['logId'])
  const needed = new Set(ours.map(({ fileId }) => fileId))
  const others = extents
    .filter(({ fileId }) => !needed.has(fileId))
    .map(({ fileId }) => segmentFileName(Number(fileId)))
  return {
    topicId: String(found['topicId']),
    partition: Number(found['partition']),
    others: new Set(others),
  }
}

async function write(log: PartitionLog, target: string): Promise<WrittenSegment> {
  const corruptFrom = log.corruptFrom()
  if (corruptFrom !== undefined)
    throw new Error(`The log is corrupt from offset ${corruptFrom} on: nothing was written`)
  const startOffset = log.startOffset()
  if (target.endsWith('/')) await mkdir(target, { recursive: true })
  const isDirectory = await stat(target).then(
    (found) => found.isDirectory(),
    () => false,
  )
  const name = `${String(startOffset).padStart(20, '0')}.log`
  const file = isDirectory ? join(target, name) : target
  // The metadata log can be exported too, and contains credentials.
  const mode = log.topicId === metadataTopicId ? 0o600 : 0o666
  const output = await open(file, 'wx', mode).catch((cause: unknown) => {
    const code = systemCodeOf(cause)
    const why = { EEXIST: 'it already exists', ENOENT: 'its directory does not exist' }[code]
    throw new Error(`Cannot create ${file}: ${why ?? String(cause)}; specify another file`, {
      cause,
    })
  })
  try {
    return { file, startOffset, ...(await copyBatches(log, output)) }
  } catch (cause) {
    await rm(file, { force: true })
    throw cause
  } finally {
    await output.close()
  }
}

async function copyBatches(
  log: PartitionLog,
  output: FileHandle,
): Promise<Omit<WrittenSegment, 'file' | 'startOffset'>> {
  let from = log.startOffset()
  let batches = 0
  let bytes = 0
  while (from < log.endOffset()) {
    const { slices, nextOffset } = await log.read({ from, bytesMax: readBytesMax })
    for (const slice of slices) {
      forEachBatch(slice, (at) => {
        const problem = verifyBatch(slice, at)
        if (problem !== undefined)
          throw new Error(`The batch at offset ${baseOffset(slice, at)} has a ${problem}`)
        batches += 1
      })
      await output.writeFile(slice)
      bytes += slice.length
    }
    from = nextOffset
  }
  return { endOffset: from, batches, bytes }
}
