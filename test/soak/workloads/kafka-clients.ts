/** A kafkajs producer, and a classic consumer group of kafkajs, over the Kafka protocol with TLS and SCRAM. */
import { setTimeout as pause } from 'node:timers/promises'
import kafkajs from 'kafkajs'
import { password } from '../../chaos/cluster/security.ts'
import { Write } from '../checkers/ledger.ts'
import { sleep, type Soak, type Workload } from '../soak.ts'
import { patchKafkajs } from './kafkajs-patches.ts'
import { LedgerTopic } from './ledger-topic.ts'

const topic = 'clicks'
const partitionCount = 2
const groupId = 'kafka-readers'
const memberLifeMs = 120_000
const disconnectMsMax = 60_000

export const kafkaClients: Workload = async (soak) => {
  patchKafkajs()
  const { findings } = soak
  const clicks = await LedgerTopic.create(soak, { topic, partitionCount, mayDuplicate: true })
  const kafka = new kafkajs.Kafka({
    brokers: soak.cluster.bootstrap.split(','),
    ssl: { ca: soak.cluster.security?.caBundle() ?? '' },
    sasl: { mechanism: 'scram-sha-256', username: 'worker', password },
    logLevel: kafkajs.logLevel.NOTHING,
    connectionTimeout: 10_000,
    requestTimeout: 20_000,
    retry: { retries: 5, maxRetryTime: 1000, restartOnFailure: async () => Promise.resolve(false) },
  })
  const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  const sent = findings.activity('records acknowledged to kafkajs')
  soak.writer('kafkajs producer', 2000, async (random) => {
    const partition = random.below(partitionCount)
    const writes = Array.from({ length: 1 + random.below(8) }, () => new Write(findings.violate))
    const messages = writes.map((one) => ({
      partition,
      value: clicks.ledger.add(partition, one).value,
    }))
    try {
      await producer.connect()
      await producer.send({ topic, messages })
      for (const write of writes) write.settle('acknowledged')
      sent(writes.length)
    } catch (cause) {
      for (const write of writes) write.settle('unknown')
      noteError(soak, cause)
    }
  })
  soak.groups.push(groupId)
  const cursor = clicks.cursor('the kafkajs group', { mayRedeliver: true })
  const read = findings.activity('records read by the kafkajs group')
  const member = async (signal: AbortSignal): Promise<void> => {
    const consumer = kafka.consumer({ groupId, sessionTimeout: 10_000, rebalanceTimeout: 10_000 })
    const crashed = new AbortController()
    consumer.on(consumer.events.CRASH, ({ payload }) => {
      noteError(soak, payload.error)
      crashed.abort()
    })
    try {
      await consumer.connect()
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({
        eachMessage: async ({ partition, message: { offset, value } }) => {
          cursor.see({ partition, offset: Number(offset), value: String(value) })
          read()
          return Promise.resolve()
        },
      })
      await sleep(2 * memberLifeMs, AbortSignal.any([crashed.signal, signal]))
    } catch (cause) {
      noteError(soak, cause)
    }
    await Promise.race([consumer.disconnect().catch(() => undefined), pause(disconnectMsMax)])
  }
  soak.reader('kafkajs consumer', member, Math.max(30_000, soak.scaled(memberLifeMs)))
}

/** The errors of kafkajs do not say reliably whether a fault explains them, so only its progress is checked. */
function noteError({ findings }: Soak, cause: unknown): void {
  findings.noteError(`kafkajs: ${cause instanceof Error ? cause.name : 'error'}`, String(cause))
}
