/**
 * Asks the cluster for all rights that a piece of work needs, so that a program without rights hears of each that is
 * missing at once. Its requests would be refused one after the other: first `describe`, which `read` and `write` include,
 * and some days later, since nothing is written to the dead letters before a record fails. So a `run` asks at its start;
 * other calls ask only after a refusal, and cost callers that have their rights nothing.
 */
import { type CheckRightsRequest, type CheckRightsResponse } from '../../core/api/security.ts'
import { askAnyBroker } from './ask-any-broker.ts'
import { type ClusterView } from './cluster-view.ts'
import { SluiceError } from './errors.ts'

/** Work that gets no answer for so long goes on without one: each of its requests is checked anyway. */
const patienceMs = 3000

/** The topics, the group and the transactional id that a piece of work uses, by name. */
export interface UsedResources {
  /** The topics that it reads. */
  readonly topics?: readonly string[]
  readonly group?: string
  readonly transactionalId?: string | undefined
  readonly deadLetter?: string | undefined
  /** The topics to which it writes. */
  readonly sinks?: readonly string[]
  /** A queue writes it and reads it. */
  readonly retryTopic?: string
  /** The `TOPIC.settled` of dead letters that are retried or deleted: read, written, and made if it is new. */
  readonly settled?: { readonly name: string; readonly mayBeNew: boolean }
}

/** Rejects with the code of the first missing right; the message has a line for each of them. */
export async function requireRights(
  cluster: ClusterView,
  used: UsedResources,
  signal: AbortSignal | undefined,
): Promise<void> {
  const missing = await missingRights(cluster, used, signal)
  if (missing !== undefined) throw missing
}

/** For a refusal of one right, an error that names all that `used` lacks. Any other `cause` is returned as it is. */
export async function withAllRights<E>(
  cluster: ClusterView,
  cause: E,
  used: UsedResources,
  signal?: AbortSignal,
): Promise<E | SluiceError> {
  if (!isRefusedRight(cause)) return cause
  return (await missingRights(cluster, used, signal)) ?? cause
}

export function isRefusedRight(cause: unknown): boolean {
  return cause instanceof SluiceError && cause.code.endsWith('_AUTHORIZATION_FAILED')
}

/** The error that `requireRights` throws; undefined when no right is missing, or the cluster does not say. */
export async function missingRights(
  cluster: ClusterView,
  used: UsedResources,
  signal: AbortSignal | undefined,
): Promise<SluiceError | undefined> {
  const atMs = cluster.ports.clock.nowMs() + patienceMs
  const deadline = { atMs, ...(signal && { signal }) }
  let answer: CheckRightsResponse
  try {
    answer = await askAnyBroker(cluster, 'check-rights', { rights: rightsFor(used) }, { deadline })
  } catch (cause) {
    // An older broker does not know the question, and an outage is waited out by the requests that follow.
    if (cause instanceof SluiceError) return undefined
    throw cause
  }
  const missing = answer.results.flatMap(({ error }) => (error === undefined ? [] : [error]))
  const [first] = missing
  if (first === undefined) return undefined
  return new SluiceError(first.code, missing.map(({ message }) => message).join('\n'))
}

function rightsFor({
  topics = [],
  group,
  transactionalId,
  deadLetter,
  sinks = [],
  retryTopic,
  settled,
}: UsedResources): CheckRightsRequest['rights'] {
  return [
    ...topics.map((name) => ({ operation: 'read', resourceType: 'topic', name }) as const),
    ...sinks.map((name) => ({ operation: 'write', resourceType: 'topic', name }) as const),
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
