/** Runs Kafka Streams with exactly-once semantics against Sluice. Runs only in `npm run interop`. */
import { type ChildProcess, spawn } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Client, serde } from '../../src/app/sdk/index.ts'
import { fetchKafka, type Jars } from '../bench/kafka/fetch.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'

const isEnabled = process.env['INTEROP'] === 'all'
const words = ['tea', 'milk', 'sugar', 'cup', 'spoon'] as const
const roundCount = 3
const linesPerRound = 100
/**
 * Generous for a busy host: a killed instance is detected only after its session timeout, and its successor must first
 * restore its state.
 */
const limitMs = 900_000

function startWordCount(
  jars: Jars,
  { bootstrap, dir }: TemporaryCluster,
  incarnation: number,
): ChildProcess {
  const program = new URL('ExactlyOnceWordCount.java', import.meta.url).pathname
  const options = ['-Xmx256M', `-Dlog4j2.configurationFile=${jars.clientLogging}`]
  const args = ['-cp', jars.classPath, program, bootstrap, join(dir, `state-${incarnation}`)]
  return spawn('java', [...options, ...args], { stdio: ['ignore', 'inherit', 'inherit'] })
}

test.skipIf(!isEnabled)(
  'Kafka Streams counts words exactly once while it and a broker are killed',
  { timeout: limitMs + 60_000 },
  async () => {
    const jars = await fetchKafka()
    await using running = await startTemporaryCluster()
    await using client = new Client({ bootstrap: running.bootstrap })
    for (const topic of ['lines', 'counts'])
      await client.admin.createTopic(topic, { partitions: 2, replicationFactor: 3 })
    const producer = client.producer()
    const total = roundCount * linesPerRound
    const counts = new Map<string, number[]>()
    const isCounted = (lineCount: number): boolean =>
      words.every((word) => (counts.get(word)?.length ?? 0) >= lineCount)
    const lines = Array.from({ length: linesPerRound }, () => ({ value: words.join(' ') }))
    let lineCount = 0
    const writeRound = async (): Promise<void> => {
      lineCount += linesPerRound
      await producer.sendMany('lines', lines)
      await producer.flush()
    }
    let [incarnation, java] = [1, startWordCount(jars, running, 1)]
    try {
      await writeRound()
      const topic = client.topic('counts', { key: serde.string, value: serde.bytes })
      const reader = client.consumer({ from: 'beginning' })
      const signal = AbortSignal.timeout(limitMs)
      for await (const { key: word = '', value } of reader.subscribe(topic, { signal })) {
        const count = Number(Buffer.from(value).readBigInt64BE())
        counts.set(word, [...(counts.get(word) ?? []), count])
        if (isCounted(total)) break
        if (lineCount === total || !isCounted(lineCount - linesPerRound / 2)) continue
        // Kill both in the middle of a round, the broker first.
        if (incarnation === 1) await running.cluster.kill(2)
        java.kill('SIGKILL')
        java = startWordCount(jars, running, (incarnation += 1))
        await writeRound()
      }
    } finally {
      java.kill('SIGKILL')
    }
    const exact = Array.from({ length: total }, (_, index) => index + 1)
    for (const word of words) expect(counts.get(word)).toEqual(exact)
  },
)
