/** Runs Kafka's performance tools alternately against Sluice and Kafka, with the same arguments. */
import { type Case } from '../../cases/cases.ts'
import { startSluiceForKafka } from '../../cases/kafka-side.ts'
import { versus } from '../../cases/versus.ts'
import { type Suite } from '../../row.ts'

const kib = 1024
const topology = { nodeCount: 1, partitionCount: 6 } as const

function produce(recordBytes: number, flush: Case['flush'], goal: number): Case {
  const title = `${flush === 'ack' ? 'fsync' : 'page cache'}, ${recordBytes} B`
  return {
    name: `tools-${flush}-${recordBytes}`,
    suite: 'produce',
    title: `ProducerPerformance, ${title}`,
    ...topology,
    flush,
    work: { type: 'produce', recordBytes, call: 'send' },
    goals: { rate: goal },
    guess: (flush === 'ack' ? 10_000_000 : 100_000_000) / recordBytes,
  }
}

function consume(recordBytes: number, recordCount: number): Case {
  return {
    name: `tools-consume-${recordBytes}`,
    suite: 'consume',
    title: `ConsumerPerformance, ${recordBytes} B`,
    ...topology,
    flush: 'interval',
    work: { type: 'consume', recordBytes, recordCount },
    goals: { rate: 1 },
    guess: 100_000_000 / recordBytes,
  }
}

const toolCases: readonly Case[] = [
  produce(100, 'interval', 1),
  produce(kib, 'interval', 1),
  produce(100, 'ack', 2),
  produce(kib, 'ack', 2),
  consume(100, 20_000_000),
  consume(kib, 3_000_000),
]

/** Runs `ProducerPerformance` and `ConsumerPerformance` with their default settings. */
export const kafkaTools: Suite = async ({ isQuick }) =>
  versus(toolCases, {
    startOurs: startSluiceForKafka,
    pairs: isQuick ? 1 : 3,
    timing: isQuick
      ? { warmUpSeconds: 0, seconds: 1, countShare: 0.02 }
      : { warmUpSeconds: 4, seconds: 8, countShare: 1 },
    brokerWarmUpSeconds: isQuick ? 0 : 20,
  })
