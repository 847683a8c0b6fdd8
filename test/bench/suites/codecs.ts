/**
 * Benchmarks the schema-driven codecs of `protocol/kafka/core` against the hand-written code of @platformatic/kafka, on a
 * Metadata response with 1,000 partitions. It measures CPU time, because other load on the host inflates wall time.
 */
import { Reader } from '@platformatic/kafka'
import { metadataV12 } from '@platformatic/kafka/apis'
import { concatBytes } from '../../../src/base/bytes.ts'
import { codecOf } from '../../../src/protocol/kafka/core/codecs.ts'
import { WireReader } from '../../../src/protocol/kafka/core/reader.ts'
import { type Written } from '../../../src/protocol/kafka/core/schema.ts'
import { metadataApi } from '../../../src/protocol/kafka/core/schemas/cluster.ts'
import { WireWriter } from '../../../src/protocol/kafka/core/writer.ts'
import { median, type Row, rounded, type Suite } from '../row.ts'

const version = 12
const topicId = 'A'.repeat(22)
const response: Written<typeof metadataApi.response> = {
  brokers: [1, 2, 3].map((nodeId) => ({ nodeId, host: 'localhost', port: 7092 })),
  clusterId: topicId,
  controllerId: 1,
  errorCode: 0,
  topics: [
    {
      errorCode: 0,
      name: 'orders',
      topicId,
      partitions: Array.from({ length: 1000 }, (_, partitionIndex) => ({
        errorCode: 0,
        partitionIndex,
        leaderId: partitionIndex % 3,
        leaderEpoch: 5,
        replicaNodes: [1, 2, 3],
        isrNodes: [1, 2, 3],
        offlineReplicas: [],
      })),
    },
  ],
}

const codec = codecOf(metadataApi, metadataApi.response, version)

function write(): Uint8Array {
  const to = new WireWriter()
  codec.write(to, response)
  return concatBytes(to.finish())
}

/** Returns the CPU time per run, in microseconds. */
function costOf(work: () => unknown, runs: number): number {
  const started = process.cpuUsage()
  for (let run = 0; run < runs; run++) work()
  const { user, system } = process.cpuUsage(started)
  return (user + system) / runs
}

/** Compares decoding with the library. Encoding has no baseline, because a client does not encode responses. */
export const codecs: Suite = async ({ isQuick }) => {
  const bytes = Buffer.from(write())
  const runs = isQuick ? 50 : 300
  const read = (): unknown => codec.read(new WireReader(bytes))
  const theirs = (): unknown =>
    metadataV12.parseResponse(0, metadataApi.key, version, Reader.from(bytes))
  const costs = { read: [] as number[], theirs: [] as number[], write: [] as number[] }
  for (let round = 0; round < 12; round++) {
    const cost = [costOf(read, runs), costOf(theirs, runs), costOf(write, runs)] as const
    if (round < 3) continue // The JIT compiler is still warming up.
    costs.read.push(cost[0])
    costs.theirs.push(cost[1])
    costs.write.push(cost[2])
  }
  const [value, baseline] = [median(costs.read), median(costs.theirs)]
  const name = 'codec: Metadata of 1 000 partitions'
  const rows: readonly Row[] = [
    {
      name: `${name}, read`,
      value: rounded(value),
      unit: 'µs',
      baseline: rounded(baseline),
      ratio: rounded(baseline / value),
      goal: 1,
    },
    { name: `${name}, written`, value: rounded(median(costs.write)), unit: 'µs' },
  ]
  return Promise.resolve(rows)
}
