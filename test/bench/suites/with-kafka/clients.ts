/**
 * Compares Sluice's SDK on Sluice with the faster of kafkajs and @platformatic/kafka on Kafka, using the same records.
 */
import { ClientProcess, type ClientSpec } from '../../interfaces/client-process.ts'
import { createTopic } from '../../kafka/topics.ts'
import { startClusterPair } from '../../cluster-pair.ts'
import { type Row, type Suite } from '../../row.ts'
import { measureAlternating } from '../../alternate.ts'

const topic = 'clients'

const rounds = [
  {
    work: 'send-many',
    callRecordCount: 1000,
    pendingCallCount: 4,
    name: 'batches of 1 000 records',
    goal: 2.5,
    recordCount: 1_000_000,
  },
  {
    work: 'batches',
    callRecordCount: 1,
    pendingCallCount: 1,
    name: 'consuming in a group',
    goal: 3,
    recordCount: 1_000_000,
  },
  {
    work: 'send',
    callRecordCount: 1,
    pendingCallCount: 200,
    name: 'one record per call, 200 in flight',
    goal: 2,
    recordCount: 40_000,
  },
] as const

/** Records of 1 KiB per second, on six partitions without fsync. The consume round reads what the batch round wrote. */
export const clients: Suite = async ({ isQuick }) => {
  await using clusters = await startClusterPair(1)
  const { ours, theirs } = clusters
  for (const server of [ours, theirs]) await createTopic(server, topic, { flush: 'interval' })
  const rows: Row[] = []
  for (const { work, name, goal, recordCount: full, ...calls } of rounds) {
    const recordCount = isQuick ? full / 20 : full
    const start = (client: ClientSpec['client']): ClientProcess => {
      const { bootstrap } = client === 'sluice' ? ours : theirs
      return new ClientProcess({ client, bootstrap, topic, format: 'bytes', work, ...calls })
    }
    const rateOf = async (client: ClientSpec['client']): Promise<number> => {
      await using program = start(client)
      if (work !== 'batches') await program.round(recordCount / 5)
      const { recordsPerSecond, cpuMicros } = await program.round(recordCount)
      const summary = `${Math.round(recordsPerSecond)} rec/s, ${cpuMicros.toFixed(1)} µs CPU per record`
      process.stderr.write(`  ${client}, ${work}: ${summary}\n`)
      return recordsPerSecond
    }
    const comparison = {
      name: `clients: ${name}`,
      unit: 'rec/s',
      goal,
      ours: async () => rateOf('sluice'),
      theirs: async () => Math.max(await rateOf('kafkajs'), await rateOf('platformatic')),
    }
    rows.push(await measureAlternating(comparison, isQuick ? 1 : 4))
  }
  return rows
}
