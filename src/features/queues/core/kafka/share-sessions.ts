/**
 * Share sessions (KIP-932): a member lists its partitions once, then sends only changes, and numbers its requests with
 * a session epoch. As in Kafka, a session ends when its connection closes.
 */
import { partitionKey } from '../../../../base/id.ts'

export interface ShareTopicPartition {
  readonly topicId: string
  readonly partitionIndex: number
}

/** The fields of ShareFetch and ShareAcknowledge that identify a session and its epoch. */
export interface ShareSessionId {
  readonly groupId: string
  readonly memberId: string
  readonly shareSessionEpoch: number
}

/** A Kafka error that makes the client start a new session. */
export interface SessionError {
  readonly errorCode: number
  readonly errorMessage: string
}

interface ShareSession {
  epoch: number
  readonly partitions: Map<string, ShareTopicPartition>
}

export const openingEpoch = 0
export const closingEpoch = -1
const epochMax = 2_147_483_647
const sessionCountMax = 1000
const partitionCountMax = 10_000

const sessionNotFound = {
  errorCode: 122,
  errorMessage: 'This connection has no such share session.',
}
const invalidSessionEpoch = { errorCode: 123, errorMessage: 'The share session epoch is invalid.' }
const sessionLimitReached = {
  errorCode: 133,
  errorMessage: `A connection can have at most ${sessionCountMax} share sessions with ${partitionCountMax} partitions in total.`,
}

export class ShareSessions {
  readonly #sessions = new Map<string, ShareSession>()

  /**
   * Validates and bumps the session epoch, applies the changes and returns the session's partitions. Returns none if
   * the request closes the session.
   */
  advance(
    { groupId, memberId, shareSessionEpoch: epoch }: ShareSessionId,
    changes: {
      readonly added: readonly ShareTopicPartition[]
      readonly forgotten: readonly ShareTopicPartition[]
    },
  ): readonly ShareTopicPartition[] | SessionError {
    const key = `${groupId.length}:${groupId}${memberId}`
    if (epoch === openingEpoch) this.#sessions.set(key, { epoch, partitions: new Map() })
    const session = this.#sessions.get(key)
    if (session === undefined) return sessionNotFound
    if (epoch === closingEpoch) {
      this.#sessions.delete(key)
      return []
    }
    if (epoch !== session.epoch) return invalidSessionEpoch
    session.epoch = epoch === epochMax ? 1 : epoch + 1
    for (const { topicId, partitionIndex } of changes.added)
      session.partitions.set(sharePartitionKey({ topicId, partitionIndex }), {
        topicId,
        partitionIndex,
      })
    for (const partition of changes.forgotten)
      session.partitions.delete(sharePartitionKey(partition))
    let partitionCount = 0
    for (const { partitions } of this.#sessions.values()) partitionCount += partitions.size
    if (this.#sessions.size <= sessionCountMax && partitionCount <= partitionCountMax)
      return [...session.partitions.values()]
    this.#sessions.delete(key)
    return sessionLimitReached
  }
}

export function sharePartitionKey({ topicId, partitionIndex }: ShareTopicPartition): string {
  return partitionKey({ topicId, partition: partitionIndex })
}
