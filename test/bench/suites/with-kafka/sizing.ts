/** Measures the CPU, memory and disk writes of one broker in a cluster of three, under loads from Kafka's Java producer. */
import { startSluiceServer } from '../../cluster-pair.ts'
import { type Row, type Suite } from '../../row.ts'
import { JavaTools } from '../../same-client/clients.ts'
import {
  measure,
  untilFilesRemoved,
  type Workload,
  workloads,
} from '../../same-client/workloads.ts'

const brokerCount = 3
/** In increasing order of cost, because a broker keeps the memory that it needed for an earlier load. */
const names = ['low-rate', 'rate', 'many-rate', 'full']
/** The target for one producer at 10,000 records/s: 400 MB. */
const residentMiBMax = 381

export const sizing: Suite = async ({ isQuick }) => {
  const server = await startSluiceServer(brokerCount)
  await using tools = await JavaTools.start()
  const rows: Row[] = []
  for (const name of names)
    for (const workload of workloads.filter((each) => each.name === name)) {
      if (!isQuick) await measure(server, workload, tools) // Warms up the brokers and the client.
      await untilFilesRemoved()
      const sample = await measure(server, lasting(workload, isQuick ? 1 : 40), tools)
      const megabytesPerSecond = (sample.recordsPerSecond * workload.recordBytes) / 1e6
      const perBroker = megabytesPerSecond / brokerCount
      const row = (what: string, value: number, unit: string): Row => ({
        name: `${workload.title}: ${what}`,
        value,
        unit,
      })
      rows.push(
        row('produced', megabytesPerSecond, 'MB/s'),
        row('CPU per broker', (sample.cpuSecondsPerGB * perBroker) / 1000, 'cores'),
        {
          ...row('peak memory of a broker', sample.residentMiB, 'MiB'),
          ...(name === 'rate' && { atMost: residentMiBMax }),
        },
        row('disk writes per broker', sample.writeFactor * perBroker, 'MB/s'),
      )
    }
  await server.close()
  return rows
}

/** Sets the duration of a workload with a fixed rate. At full speed, it gets as many records as at 10,000 records/s. */
function lasting(workload: Workload, seconds: number): Workload {
  return { ...workload, recordCount: (workload.recordsPerSecond ?? 10_000) * seconds }
}
