/** Creates and deletes topics over the Kafka protocol, on either Kafka or Sluice. */
import { Admin } from '@platformatic/kafka'
import { type KafkaServer } from './java.ts'

export interface TopicShape {
  /** `ack` syncs every record before acknowledging it. `interval` leaves records in the page cache for a while. */
  readonly flush: 'ack' | 'interval'
  /** Default 6. */
  readonly partitions?: number
  /** Default 1. With three replicas, `min.insync.replicas` is 2. */
  readonly replicas?: 1 | 3
  readonly more?: Readonly<Record<string, string>>
}

/** Kafka's default for `flush.messages`, which never forces an fsync. */
const flushNever = '9223372036854775807'

export function topicSettings(shape: TopicShape): Readonly<Record<string, string>> {
  return {
    'flush.messages': shape.flush === 'ack' ? '1' : flushNever,
    ...(shape.replicas === 3 && { 'min.insync.replicas': '2' }),
    ...shape.more,
  }
}

export async function createTopic(
  server: KafkaServer,
  topic: string,
  shape: TopicShape,
): Promise<void> {
  const { partitions = 6, replicas = 1 } = shape
  const configs = Object.entries(topicSettings(shape)).map(([name, value]) => ({ name, value }))
  await asAdmin(server, async (admin) =>
    admin.createTopics({ topics: [topic], partitions, replicas, configs }),
  )
}

export async function deleteTopic(server: KafkaServer, topic: string): Promise<void> {
  await asAdmin(server, async (admin) => admin.deleteTopics({ topics: [topic] }))
}

async function asAdmin(
  { bootstrap }: KafkaServer,
  work: (admin: Admin) => Promise<unknown>,
): Promise<void> {
  const admin = new Admin({ clientId: 'bench', bootstrapBrokers: bootstrap.split(',') })
  try {
    await work(admin)
  } finally {
    await admin.close()
  }
}
