/**
 * Measures the cost of TLS as client and broker CPU time per GB. It alternates between the plaintext and TLS listeners
 * of one broker.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { planNodes } from '../../../src/app/local-cluster/plan.ts'
import { Client } from '../../../src/app/sdk/index.ts'
import { createCa, issueCertificate } from '../../../src/host/tls/issue.ts'
import { startTemporaryCluster } from '../../processes/temporary-cluster.ts'
import { fill, runLoad } from '../cases/sluice-side.ts'
import { registerCleanup } from '../cleanup.ts'
import { type LoadSpec, type Work } from '../load/spec.ts'
import { type Row, type Suite } from '../row.ts'
import { measureAlternating } from '../alternate.ts'

const recordBytes = 1024
/** TLS may cost at most 1.25 times the CPU time of plaintext. */
const goal = 0.8

type ListenerOptions = Pick<LoadSpec, 'bootstrap' | 'ca'>

export const encryption: Suite = async ({ isQuick }) => {
  const directory = await mkdtemp(join(tmpdir(), 'sluice-bench-'))
  const remove = registerCleanup(async () => rm(directory, { recursive: true, force: true }))
  const { set, plain, secure } = await twoListeners(directory)
  const running = await startTemporaryCluster({ nodeCount: 1, set })
  const stop = registerCleanup(async () => running[Symbol.asyncDispose]())
  const brokerPids = running.status.nodes.flatMap(({ pid }) => pid ?? [])
  const [seconds, recordCount, pairCount] = isQuick ? [2, 500_000, 2] : [5, 2_000_000, 4]
  await using client = new Client(plain)
  const costOf = async (listener: ListenerOptions, topic: string, work: Work): Promise<number> => {
    const result = await runLoad({
      ...listener,
      topic,
      work,
      warmUpSeconds: 1,
      seconds,
      brokerPids,
    })
    const gigabytes = (result.recordsPerSecond * result.seconds * recordBytes) / 1e9
    const [clientCost, brokerCost] = [
      result.clientCpuSeconds / gigabytes,
      result.brokerCpuSeconds / gigabytes,
    ]
    process.stderr.write(`    client ${clientCost.toFixed(2)}, broker ${brokerCost.toFixed(2)}\n`)
    return clientCost + brokerCost
  }
  const compare = async (
    name: string,
    measure: (listener: ListenerOptions) => Promise<number>,
  ): Promise<Row> => {
    const sides = { ours: async () => measure(secure), theirs: async () => measure(plain) }
    return measureAlternating(
      { name, unit: 'CPU s/GB', goal, isLowerBetter: true, ...sides },
      pairCount,
    )
  }
  const topicOptions = { partitions: 6, config: { flush: 'interval', 'file.delete.delay.ms': '0' } }
  let topicCount = 0
  const written = await compare('produce 1 KiB, TLS vs plaintext', async (listener) => {
    const topic = `written-${(topicCount += 1)}`
    await client.admin.createTopic(topic, topicOptions)
    const cost = await costOf(listener, topic, { type: 'produce', recordBytes, call: 'send-many' })
    await client.admin.deleteTopic(topic)
    return cost
  })
  await client.admin.createTopic('read', topicOptions)
  await fill(client, 'read', { recordBytes }, recordCount)
  const read = await compare('consume 1 KiB, TLS vs plaintext', async (listener) =>
    costOf(listener, 'read', { type: 'consume', recordBytes, recordCount }),
  )
  await stop()
  await remove()
  return [written, read]
}

export async function twoListeners(directory: string): Promise<{
  readonly set: readonly string[]
  readonly plain: ListenerOptions
  readonly secure: ListenerOptions
}> {
  const times = { nowMs: Date.now(), validMs: 86_400_000 }
  const ca = createCa({ name: 'bench', ...times })
  const { certificate, key } = issueCertificate(ca, {
    name: 'node',
    hosts: ['127.0.0.1'],
    ...times,
  })
  const file = join(directory, 'node.pem')
  await writeFile(file, key + certificate)
  const [node] = await planNodes({ nodeCount: 1, isSplit: false, ports: 'auto' })
  const { grpc, quorum, http: spare } = node?.ports ?? {}
  const [plain = '', controller = '', secure = ''] = [grpc, quorum, spare].map(
    (port) => `127.0.0.1:${port ?? 0}`,
  )
  return {
    set: [
      `listeners=CLIENT://${plain},CONTROLLER://${controller},SSL://${secure}`,
      `controller.quorum.bootstrap.servers=${controller}`,
      `ssl.keystore.location=${file}`,
    ],
    plain: { bootstrap: plain },
    secure: { bootstrap: secure, ca: ca.certificate },
  }
}
