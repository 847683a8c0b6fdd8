/** Compares how fast a mirror and a consumer read an entire topic from one broker. */
import { setTimeout as pause } from 'node:timers/promises'
import { Client } from '../../../src/app/sdk/index.ts'
import { startTemporaryCluster } from '../../processes/temporary-cluster.ts'
import { fill, runLoad } from '../cases/sluice-side.ts'
import { type Row, type Suite } from '../row.ts'
import { measureAlternating } from '../alternate.ts'

const pollMs = 50

/** Reports MB/s. The mirror is timed from its start until the last record is on the target cluster's disk. */
export const mirror: Suite = async ({ isQuick }) => {
  await using source = await startTemporaryCluster({ nodeCount: 1 })
  await using target = await startTemporaryCluster({ nodeCount: 1 })
  await using sourceClient = new Client({ bootstrap: source.bootstrap })
  await using targetClient = new Client({ bootstrap: target.bootstrap })
  const rows: Row[] = []
  for (const recordBytes of [100, 1024]) {
    const topic = `mirror-${recordBytes}`
    const recordCount = Math.floor((isQuick ? 2e8 : 2e9) / recordBytes)
    await sourceClient.admin.createTopic(topic, { partitions: 6 })
    await fill(sourceClient, topic, { recordBytes }, recordCount)
    const runMirror = async (): Promise<number> => {
      const startedAtMs = performance.now()
      await targetClient.admin.mirrors.start({ from: source.bootstrap, topics: topic })
      while ((await countIn(targetClient, topic)) < recordCount) await pause(pollMs)
      const elapsedMs = performance.now() - startedAtMs
      await targetClient.admin.mirrors.stop()
      await targetClient.admin.deleteTopic(topic)
      return (recordCount * recordBytes) / 1000 / elapsedMs
    }
    const consume = async (): Promise<number> => {
      const work = { type: 'consume', recordBytes, recordCount } as const
      const load = { bootstrap: source.bootstrap, topic, work, brokerPids: [] }
      const { recordsPerSecond } = await runLoad({ ...load, warmUpSeconds: 0, seconds: 600 })
      return (recordsPerSecond * recordBytes) / 1e6
    }
    const name = `mirror vs consumer, ${recordBytes} B`
    rows.push(
      await measureAlternating(
        { name, unit: 'MB/s', goal: 1, ours: runMirror, theirs: consume },
        isQuick ? 1 : 4,
      ),
    )
    await sourceClient.admin.deleteTopic(topic)
  }
  return rows
}

async function countIn({ admin }: Client, topic: string): Promise<number> {
  const ends = await admin.listOffsets(topic, { type: 'latest' })
  return ends.reduce((sum, { offset = 0 }) => sum + offset, 0)
}
