/** Checks that a topic exists and reads its cleanup settings, before a command produces or consumes. */
import { type Client } from '../../sdk/client.ts'
import { describeFailure } from '../../operations/failure.ts'

/** The topic settings that determine which records are accepted and retained. */
export interface TopicRules {
  /** If true, every record needs a key. */
  readonly isCompacted: boolean
  /** Infinity if time-based retention is off. */
  readonly retentionMs: number
}

/** After this timeout the command continues anyway, and its next request reports the problem. */
const requestTimeoutMs = 3000
/** How long to wait for an unknown topic to appear in the metadata. */
const propagationMs = 700

/**
 * Rejects with UNKNOWN_TOPIC_OR_PARTITION within about a second, whereas the SDK would wait much longer. It tolerates a
 * topic that was just created, and its request creates the topic if auto-creation is enabled.
 */
export async function requireTopic({ admin }: Client, name: string): Promise<void> {
  try {
    await admin.describeConfig({ type: 'topic', name }, { timeoutMs: requestTimeoutMs })
  } catch (cause) {
    if (describeFailure(cause).code !== 'UNKNOWN_TOPIC_OR_PARTITION') return
    const isKnown = await admin.describeTopic(name, { timeoutMs: propagationMs }).then(
      () => true,
      () => false,
    )
    if (!isKnown) throw cause
  }
}

/** The topic's effective settings. If the request fails, assumes no compaction and unlimited retention. */
export async function rulesOf({ admin }: Client, name: string): Promise<TopicRules> {
  const entries = await admin
    .describeConfig({ type: 'topic', name }, { timeoutMs: requestTimeoutMs })
    .catch(() => [])
  const valueOf = (setting: string): string | undefined =>
    entries.find(({ key }) => key === setting)?.value
  const policy = valueOf('cleanup.policy') ?? ''
  const retentionMs = policy.includes('delete') ? Number(valueOf('retention.ms') ?? -1) : -1
  return {
    isCompacted: policy.includes('compact'),
    retentionMs: retentionMs < 0 ? Infinity : retentionMs,
  }
}
