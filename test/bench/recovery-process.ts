/**
 * The child process of the recovery benchmark. `fill` appends to many logs and records each acknowledgement until it is
 * killed. `open` recovers the directory, reports the recovery time and checks the logs against the acknowledgements.
 *
 *     node recovery-process.ts fill DIR ACKS LOGS BYTES
 *     node recovery-process.ts open DIR ACKS BOOT
 */
import { randomBytes } from 'node:crypto'
import { openSync, readFileSync, writeSync } from 'node:fs'
import { prepareProcess, tuneV8 } from '../../src/app/server/prepare-process.ts'
import { clusterId, epoch, nodeId, offset, partitionIndex, topicId } from '../../src/base/id.ts'
import { type TopicId } from '../../src/base/id.ts'
import { settings as declarations, type Settings } from '../../src/config/settings.ts'
import { stampBatch } from '../../src/protocol/core/record/batch-header.ts'
import { encodeBatch } from '../../src/protocol/core/record/batch-writer.ts'
import { levelStores } from '../../src/host/leveldb/level-stores.ts'
import { useNativeCrc32c } from '../../src/host/system/native-crc32c.ts'
import { systemClock } from '../../src/host/system/system-clock.ts'
import { systemEntropy } from '../../src/host/system/system-entropy.ts'
import { systemFileStore } from '../../src/host/system/files/system-file-store.ts'
import { LogDirectory } from '../../src/log/storage/log-directory.ts'
import { type PartitionLog } from '../../src/log/storage/partition-log.ts'
import { sizeOnlyPolicy } from '../../src/log/storage/log-policy.ts'
import { dataStorageSettings } from '../../src/log/storage/storage-settings.ts'

const batchBytes = 4 * 1024
const outstanding = 512
const ackBytes = 8
const partition = partitionIndex(0)
let errorCount = 0

const defaults = Object.fromEntries(
  Object.entries(declarations).map(([key, { default: value }]) => [key, value]),
) as unknown as Settings

const [command, path = '', acksPath = '', ...rest] = process.argv.slice(2)
prepareProcess()
tuneV8()
useNativeCrc32c()
if (command === 'fill') await fill(Number(rest[0]), Number(rest[1]))
else await reopen(rest[0] ?? '')

/** Prints `filled` once `bytesMin` bytes are acknowledged, and keeps appending until the process is killed. */
async function fill(logCount: number, bytesMin: number): Promise<void> {
  const { format, options } = directoryOptions('fill')
  await LogDirectory.format(format)
  const directory = await LogDirectory.open(options)
  const logs: PartitionLog[] = []
  for (let index = 0; index < logCount; index++)
    logs.push(
      await directory.createLog({
        topicId: topicOf(index),
        partition,
        policy: sizeOnlyPolicy('ack', 1024 ** 3),
      }),
    )
  const acks = openSync(acksPath, 'w')
  const template = encodeBatch({
    records: [{ value: randomBytes(batchBytes - 80), timestampMs: Date.now() }],
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
  })
  let turn = 0
  let bytes = 0
  const loop = async (): Promise<never> => {
    for (;;) {
      const index = (turn += 7) % logCount
      const log = logs[index]
      if (log === undefined) throw new Error('no log')
      const batch = Uint8Array.from(template)
      stampBatch(batch, 0, { baseOffset: log.endOffset(), leaderEpoch: epoch(0) })
      const end = await log.append(batch)
      const ack = Buffer.alloc(ackBytes)
      ack.writeUInt32BE(index, 0)
      ack.writeUInt32BE(end, 4)
      writeSync(acks, ack)
      const before = bytes
      bytes += batch.length
      if (before < bytesMin && bytes >= bytesMin) process.stdout.write('filled\n')
    }
  }
  await Promise.all(Array.from({ length: outstanding }, loop))
}

/** Prints the recovery time in milliseconds and the number of acknowledged records that were lost. */
async function reopen(bootId: string): Promise<void> {
  const { options } = directoryOptions(bootId)
  const cpu = process.cpuUsage()
  const startedAt = performance.now()
  const directory = await LogDirectory.open(options)
  const openMs = performance.now() - startedAt
  const { user, system } = process.cpuUsage(cpu)
  const ends = new Map<number, number>()
  const acks = readFileSync(acksPath)
  for (let at = 0; at + ackBytes <= acks.length; at += ackBytes) {
    const index = acks.readUInt32BE(at)
    ends.set(index, Math.max(ends.get(index) ?? 0, acks.readUInt32BE(at + 4)))
  }
  let lost = 0
  for (const [index, end] of ends)
    lost += Math.max(0, end - (directory.find(topicOf(index), partition)?.durableOffset() ?? 0))
  process.stdout.write(`${JSON.stringify({ openMs, cpuMs: (user + system) / 1000, lost })}\n`)
  // SIGKILL prevents any further writes, so the next open has the same recovery work to do.
  process.kill(process.pid, 'SIGKILL')
}

function directoryOptions(bootId: string): {
  readonly format: Parameters<typeof LogDirectory.format>[0]
  readonly options: Parameters<typeof LogDirectory.open>[0]
} {
  const ports = {
    clock: systemClock(),
    entropy: systemEntropy(),
    files: { ...systemFileStore(), bootId: async () => Promise.resolve(bootId) },
    stores: levelStores({ writeBufferBytes: 16 * 1024 * 1024 }),
    telemetry: {
      log: (level: string, event: string, fields?: unknown) => {
        if (level === 'error' && errorCount++ < 5)
          process.stderr.write(`${event} ${JSON.stringify(fields)}\n`)
      },
    },
  }
  const names = { path, clusterId: clusterId('b'.repeat(22)), nodeId: nodeId(1) }
  return {
    format: { ...ports, ...names },
    options: { ports, ...names, settings: dataStorageSettings(defaults) },
  }
}

function topicOf(index: number): TopicId {
  return topicId(String(index).padStart(22, 'b'))
}
