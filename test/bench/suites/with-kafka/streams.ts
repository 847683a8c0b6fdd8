/**
 * Compares `sluice/streams` on Sluice with Kafka Streams on Kafka, using the same input and topologies and in-memory
 * stores.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Producer, stringSerializers } from '@platformatic/kafka'
import { run } from '../../child.ts'
import { javaProgram, type KafkaServer } from '../../kafka/java.ts'
import { createTopic } from '../../kafka/topics.ts'
import { registerCleanup } from '../../cleanup.ts'
import { startClusterPair } from '../../cluster-pair.ts'
import { type Row, type Suite } from '../../row.ts'
import { measureAlternating } from '../../alternate.ts'

const program = new URL('../../load/streams.ts', import.meta.url).pathname
const limitSeconds = 300
const keyCount = 10_000
const chunkCount = 2000
const rounds = [
  { work: 'count', name: 'word count, 8 words per line, through a repartition topic' },
  { work: 'count', theirWork: 'count-changes', name: 'word count, each change written by both' },
  { work: 'window', name: 'sums by key in one-minute windows' },
  { work: 'join', name: 'lines joined with a table' },
]

/** Reports lines per second on one thread, with 10,000 keys and 10,000 words. */
export const streams: Suite = async ({ isQuick }) => {
  const lineCount = isQuick ? 20_000 : 300_000
  const stateDir = await mkdtemp(join(tmpdir(), 'sluice-bench-streams-'))
  registerCleanup(async () => rm(stateDir, { recursive: true, force: true }))
  await using clusters = await startClusterPair(1)
  const { ours, theirs } = clusters
  for (const server of [ours, theirs]) await fill(server, lineCount)
  const rows: Row[] = []
  let runCount = 0
  for (const { work, theirWork = work, name } of rounds) {
    const argsFor = ({ bootstrap }: KafkaServer, topology: string): readonly string[] => [
      ...[bootstrap, topology, String(lineCount), `${topology}-${(runCount += 1)}`, stateDir],
    ]
    const comparison = {
      name: `streams: ${name}`,
      unit: 'lines/s',
      goal: 1,
      ours: async () => {
        const topology = `streams, ${work}`
        const output = await run(process.execPath, [program, ...argsFor(ours, work)], {
          limitSeconds,
          what: topology,
        })
        return Number(output.stdout)
      },
      theirs: async () =>
        Number((await javaProgram('Streams', argsFor(theirs, theirWork), limitSeconds)).stdout),
    }
    rows.push(await measureAlternating(comparison, isQuick ? 1 : 4))
  }
  return rows
}

/** Writes a table row for each key, then the lines, 1 ms apart. Timestamps are recent, to be safe from retention. */
async function fill(server: KafkaServer, lineCount: number): Promise<void> {
  for (const topic of ['names', 'lines', 'results'])
    await createTopic(server, topic, { flush: 'interval' })
  const producer = new Producer({
    clientId: 'bench',
    bootstrapBrokers: server.bootstrap.split(','),
    serializers: stringSerializers,
  })
  const startedAtMs = Date.now() - lineCount
  const send = async (topic: string, count: number, valueOf: (i: number) => string) => {
    for (let first = 0; first < count; first += chunkCount) {
      const messages = Array.from({ length: chunkCount }, (_, index) => ({
        topic,
        key: `key-${((first + index) * 7919) % keyCount}`,
        value: valueOf(first + index),
        timestamp: BigInt(startedAtMs + first + index),
      }))
      await producer.send({ messages })
    }
  }
  await send('names', keyCount, (index) => `name ${index}`)
  await send('lines', lineCount, (index) =>
    Array.from({ length: 8 }, (_, at) => `word-${((8 * index + at) * 7919) % keyCount}`).join(' '),
  )
  await producer.close()
}
