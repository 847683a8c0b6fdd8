/**
 * Checks all the permissions that an operation needs in one request, so that a single error lists every missing ACL.
 * Otherwise the denials would come one at a time: first `describe`, which `read` and `write` imply, and others days
 * later, since the dead-letter topic is not written until a record fails. `run` checks at startup. Other calls check
 * only after a denial, so authorized callers pay nothing.
 */
import {
  type CheckRightsRequest,
  type CheckRightsResponse,
} from '../../protocol/core/api/security.ts'
import { requestAnyBroker } from './request-any-broker.ts'
import { type ClusterView } from './cluster-view.ts'
import { SluiceError } from '../errors.ts'

/** If the check takes longer, the operation proceeds without it. Brokers authorize each of its requests anyway. */
const checkTimeoutMs = 3000

/** Names of the topics, group and transactional ID that an operation uses. */
export interface UsedResources {
  /** The topics that it reads. */
  readonly topics?: readonly string[]
  readonly group?: string
  readonly transactionalId?: string | undefined
  /** The start of a Streams application's transactional IDs, which end in member IDs. */
  readonly transactionalIdPrefix?: string | undefined
  readonly deadLetter?: string | undefined
  /** The topics that it writes. */
  readonly sinks?: readonly string[]
  /** Internal topics of a Streams application, which it describes, writes and reads. */
  readonly internalTopics?: readonly string[]
  /** A queue's retry topic, which it both writes and reads. */
  readonly retryTopic?: string
  /** The `TOPIC.settled` topic of a dead-letter retry or deletion. It is read, written and, if new, created. */
  readonly settled?: { readonly name: string; readonly mayBeNew: boolean }
}

/** Rejects with the error code of the first missing permission. The message has one line per missing permission. */
export async function requirePermissions(
  cluster: ClusterView,
  used: UsedResources,
  signal: AbortSignal | undefined,
): Promise<void> {
  const missing = await missingPermissions(cluster, used, signal)
  if (missing !== undefined) throw missing
}

/**
 * Replaces an authorization error with one that lists all missing permissions. Any other `cause` is returned unchanged.
 */
export async function withMissingPermissions<E>(
  cluster: ClusterView,
  cause: E,
  used: UsedResources,
  signal?: AbortSignal,
): Promise<E | SluiceError> {
  if (!isAuthorizationError(cause)) return cause
  return (await missingPermissions(cluster, used, signal)) ?? cause
}

export function isAuthorizationError(cause: unknown): boolean {
  return cause instanceof SluiceError && cause.code.endsWith('_AUTHORIZATION_FAILED')
}

/** The error that `requirePermissions` throws. Undefined if no permission is missing or the check failed. */
export async function missingPermissions(
  cluster: ClusterView,
  used: UsedResources,
  signal: AbortSignal | undefined,
): Promise<SluiceError | undefined> {
  const atMs = cluster.ports.clock.nowMs() + checkTimeoutMs
  const deadline = { atMs, ...(signal && { signal }) }
  let response: CheckRightsResponse
  try {
    response = await requestAnyBroker(
      cluster,
      'check-rights',
      { rights: permissionsFor(used) },
      { deadline },
    )
  } catch (cause) {
    // The requests that follow will wait out an outage.
    if (cause instanceof SluiceError) return undefined
    throw cause
  }
  const missing = response.results.flatMap(({ error }) => (error === undefined ? [] : [error]))
  const [first] = missing
  if (first === undefined) return undefined
  const lines = missing.map(({ code, message }) =>
    code === 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED' && used.transactionalIdPrefix !== undefined
      ? `${message} --prefixed\nExactly-once processing needs that permission. To run without it, and count records twice after a failure, pass guarantee: 'at-least-once'.`
      : message,
  )
  return new SluiceError(first.code, lines.join('\n'))
}

function permissionsFor({
  topics = [],
  group,
  transactionalIdPrefix,
  transactionalId = transactionalIdPrefix,
  deadLetter,
  sinks = [],
  internalTopics = [],
  retryTopic,
  settled,
}: UsedResources): CheckRightsRequest['rights'] {
  return [
    ...topics.map((name) => ({ operation: 'read', resourceType: 'topic', name }) as const),
    ...sinks.map((name) => ({ operation: 'write', resourceType: 'topic', name }) as const),
    ...internalTopics.flatMap((name) =>
      (['describe-configs', 'read', 'write'] as const).map(
        (operation) => ({ operation, resourceType: 'topic', name }) as const,
      ),
    ),
    ...(retryTopic === undefined
      ? []
      : (['read', 'write'] as const).map(
          (operation) => ({ operation, resourceType: 'topic', name: retryTopic }) as const,
        )),
    ...(settled === undefined
      ? []
      : (['read', 'write', ...(settled.mayBeNew ? (['create'] as const) : [])] as const).map(
          (operation) => ({ operation, resourceType: 'topic', name: settled.name }) as const,
        )),
    ...(group === undefined
      ? []
      : [{ operation: 'read', resourceType: 'group', name: group } as const]),
    ...(transactionalId === undefined
      ? []
      : [{ operation: 'write', resourceType: 'transactional-id', name: transactionalId } as const]),
    ...(deadLetter === undefined
      ? []
      : [{ operation: 'write', resourceType: 'topic', name: deadLetter } as const]),
  ]
}
