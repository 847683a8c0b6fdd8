/** Creates and deletes topics over the Kafka protocol, on either Kafka or Sluice. */
import { setTimeout as pause } from 'node:timers/promises'
import { Admin } from '@platformatic/kafka'
import { type KafkaServer } from './java.ts'

export interface TopicSpec {
  /** `ack` syncs every record before acknowledging it. `interval` leaves records in the page cache for a while. Default: the broker's own. */
  readonly flush?: 'ack' | 'interval'
  /** Default 6. */
  readonly partitions?: number
  /** Default 1. With three replicas, `min.insync.replicas` is 2. */
  readonly replicas?: 1 | 3
  readonly extraConfig?: Readonly<Record<string, string>>
}

const attemptsMax = 5

/** Kafka's default for `flush.messages`, which never forces an fsync. */
const flushNever = '9223372036854775807'

export function topicSettings(spec: TopicSpec): Readonly<Record<string, string>> {
  return {
    ...(spec.flush !== undefined && { 'flush.messages': spec.flush === 'ack' ? '1' : flushNever }),
    ...(spec.replicas === 3 && { 'min.insync.replicas': '2' }),
    ...spec.extraConfig,
  }
}

export async function createTopic(
  server: KafkaServer,
  topic: string,
  spec: TopicSpec,
): Promise<void> {
  const { partitions = 6, replicas = 1 } = spec
  const configs = Object.entries(topicSettings(spec)).map(([name, value]) => ({ name, value }))
  await withAdmin(server, async (admin) => {
    if (!(await admin.listTopics()).includes(topic))
      await admin.createTopics({ topics: [topic], partitions, replicas, configs })
  })
}

export async function deleteTopic(server: KafkaServer, topic: string): Promise<void> {
  await withAdmin(server, async (admin) => {
    if ((await admin.listTopics()).includes(topic)) await admin.deleteTopics({ topics: [topic] })
  })
}

/** Retries, because a stalled disk can cost a cluster its controller between two runs. `action` must be idempotent. */
async function withAdmin(
  { bootstrap }: KafkaServer,
  action: (admin: Admin) => Promise<void>,
): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const admin = new Admin({ clientId: 'bench', bootstrapBrokers: bootstrap.split(',') })
    try {
      await action(admin)
      return
    } catch (cause) {
      if (attempt === attemptsMax) throw cause
      process.stderr.write(`  retrying an admin request to ${bootstrap}: ${String(cause)}\n`)
      await pause(3000)
    } finally {
      await admin.close()
    }
  }
}
