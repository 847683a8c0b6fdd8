/** Checks that a topic exists and reads its cleanup settings, before a command produces or consumes. */
import { type Client } from '../../sdk/client.ts'
import { describeFailure } from '../../operations/failure.ts'
import { awaitTopic } from '../../../client/cluster/topic-lookup.ts'
import { type TopicPurpose } from '../../../client/core/topic-uses.ts'

/** The topic settings that determine which records are accepted. */
export interface TopicRules {
  /** If true, every record needs a key. */
  readonly isCompacted: boolean
  /** `max.message.bytes`, or infinity if it is unknown. */
  readonly batchBytesMax: number
}

/** After this timeout the command continues anyway, and its next request reports the problem. */
const requestTimeoutMs = 3000
/** How long to wait for an unknown topic to appear in the metadata. */
const propagationMs = 700

/**
 * Rejects with UNKNOWN_TOPIC_OR_PARTITION within about a second, whereas the SDK would wait much longer. It tolerates a
 * topic that was just created. For a producer or consumer, it creates the topic if auto-creation is enabled.
 */
export async function requireTopic(
  client: Client,
  name: string,
  purpose: TopicPurpose = 'inspect',
): Promise<void> {
  try {
    await client.admin.describeConfig({ type: 'topic', name }, { timeoutMs: requestTimeoutMs })
  } catch (cause) {
    const { code } = describeFailure(cause)
    if (code === 'TOPIC_AUTHORIZATION_FAILED' && purpose === 'consume')
      await appears(client, name, purpose)
    if (code === 'UNKNOWN_TOPIC_OR_PARTITION' && !(await appears(client, name, purpose)))
      throw cause
  }
}

async function appears(client: Client, name: string, purpose: TopicPurpose): Promise<boolean> {
  const cluster = client.connection()
  cluster.use(name, purpose)
  const deadline = { atMs: cluster.ports.clock.nowMs() + propagationMs }
  const topic = await awaitTopic(cluster, name, deadline).catch(() => undefined)
  cluster.release(name, purpose)
  return topic !== undefined
}

/** The topic's effective settings. If the request fails, assumes no compaction. */
export async function rulesOf({ admin }: Client, name: string): Promise<TopicRules> {
  const entries = await admin
    .describeConfig({ type: 'topic', name }, { timeoutMs: requestTimeoutMs })
    .catch(() => [])
  const policy = entries.find(({ key }) => key === 'cleanup.policy')?.value ?? ''
  const limit = entries.find(({ key }) => key === 'max.message.bytes')?.value
  return { isCompacted: policy.includes('compact'), batchBytesMax: Number(limit ?? Infinity) }
}
