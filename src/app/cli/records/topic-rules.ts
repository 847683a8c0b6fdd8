/** The rules of a topic that a command needs to know before it reads or writes records. */
import { type Client } from '../../sdk/client.ts'
import { describeFailure } from '../../operations/failure.ts'

/** The settings of a topic that decide which records it keeps. */
export interface TopicRules {
  /** Whether records need a key. */
  readonly isCompacted: boolean
  /** Records are deleted when they are older than this; Infinity: never. */
  readonly retentionMs: number
}

/** How long to wait for an answer. Without one, the command goes on, and its next request shows what is wrong. */
const askLimitMs = 3000
/** How long to wait for a topic that does not exist to appear. */
const appearMs = 700

/**
 * Rejects with UNKNOWN_TOPIC_OR_PARTITION within about a second, where the SDK would wait longer for the
 * topic to appear. A topic that was just created is waited for, and if the cluster creates topics by itself,
 * the question creates it.
 */
export async function requireTopic({ admin }: Client, name: string): Promise<void> {
  try {
    await admin.describeConfig({ type: 'topic', name }, { timeoutMs: askLimitMs })
  } catch (cause) {
    if (describeFailure(cause).code !== 'UNKNOWN_TOPIC_OR_PARTITION') return
    const isKnown = await admin.describeTopic(name, { timeoutMs: appearMs }).then(
      () => true,
      () => false,
    )
    if (!isKnown) throw cause
  }
}

/** The rules in force. Without an answer, those of a topic that takes all records and keeps them. */
export async function rulesOf({ admin }: Client, name: string): Promise<TopicRules> {
  const entries = await admin
    .describeConfig({ type: 'topic', name }, { timeoutMs: askLimitMs })
    .catch(() => [])
  const valueOf = (wanted: string): string | undefined =>
    entries.find(({ key }) => key === wanted)?.value
  const policy = valueOf('cleanup.policy') ?? ''
  const retentionMs = policy.includes('delete') ? Number(valueOf('retention.ms') ?? -1) : -1
  return {
    isCompacted: policy.includes('compact'),
    retentionMs: retentionMs < 0 ? Infinity : retentionMs,
  }
}
