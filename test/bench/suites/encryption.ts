/**
 * Measures the cost of TLS as client and broker CPU time per GB. It alternates between the plaintext and TLS listeners
 * of one broker.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { planNodes } from '../../../src/app/local-cluster/plan.ts'
import { Client } from '../../../src/app/sdk/index.ts'
import { createCa, issueCertificate } from '../../../src/edge/tls/issue.ts'
import { startTemporaryCluster } from '../../processes/temporary-cluster.ts'
import { fill, runLoad } from '../cases/sluice-side.ts'
import { remember } from '../leftovers.ts'
import { type LoadSpec, type Work } from '../load/spec.ts'
import { type Row, type Suite } from '../row.ts'
import { byTurns } from '../turns.ts'

const recordBytes = 1024
/** TLS may cost at most 1.25 times the CPU time of plaintext. */
const goal = 0.8

type Way = Pick<LoadSpec, 'bootstrap' | 'ca'>

export const encryption: Suite = async ({ isQuick }) => {
  const directory = await mkdtemp(join(tmpdir(), 'sluice-bench-'))
  const remove = remember(async () => rm(directory, { recursive: true, force: true }))
  const { set, plain, secure } = await twoListeners(directory)
  const running = await startTemporaryCluster({ nodeCount: 1, set })
  const stop = remember(async () => running[Symbol.asyncDispose]())
  const brokerPids = running.status.nodes.flatMap(({ pid }) => pid ?? [])
  const [seconds, recordCount, pairCount] = isQuick ? [2, 500_000, 2] : [5, 2_000_000, 5]
  await using client = new Client(plain)
  const costOf = async (way: Way, topic: string, work: Work): Promise<number> => {
    const result = await runLoad({ ...way, topic, work, warmUpSeconds: 1, seconds, brokerPids })
    const gigabytes = (result.recordsPerSecond * result.seconds * recordBytes) / 1e9
    const [ofClient, ofBroker] = [
      result.clientCpuSeconds / gigabytes,
      result.brokerCpuSeconds / gigabytes,
    ]
    process.stderr.write(`    client ${ofClient.toFixed(2)}, broker ${ofBroker.toFixed(2)}\n`)
    return ofClient + ofBroker
  }
  const compare = async (name: string, measure: (way: Way) => Promise<number>): Promise<Row> => {
    const sides = { ours: async () => measure(secure), theirs: async () => measure(plain) }
    return byTurns({ name, unit: 'CPU s/GB', goal, isLessBetter: true, ...sides }, pairCount)
  }
  const shape = { partitions: 6, config: { flush: 'interval', 'file.delete.delay.ms': '0' } }
  let topicCount = 0
  const written = await compare('produce 1 KiB, TLS vs plaintext', async (way) => {
    const topic = `written-${(topicCount += 1)}`
    await client.admin.createTopic(topic, shape)
    const cost = await costOf(way, topic, { type: 'produce', recordBytes, call: 'send-many' })
    await client.admin.deleteTopic(topic)
    return cost
  })
  await client.admin.createTopic('read', shape)
  await fill(client, 'read', { recordBytes }, recordCount)
  const read = await compare('consume 1 KiB, TLS vs plaintext', async (way) =>
    costOf(way, 'read', { type: 'consume', recordBytes, recordCount }),
  )
  await stop()
  await remove()
  return [written, read]
}

async function twoListeners(
  directory: string,
): Promise<{ readonly set: readonly string[]; readonly plain: Way; readonly secure: Way }> {
  const times = { nowMs: Date.now(), validMs: 86_400_000 }
  const authority = createCa({ name: 'bench', ...times })
  const { certificate, key } = issueCertificate(authority, {
    name: 'node',
    hosts: ['127.0.0.1'],
    ...times,
  })
  const file = join(directory, 'node.pem')
  await writeFile(file, certificate + key)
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
    secure: { bootstrap: secure, ca: authority.certificate },
  }
}
