/**
 * Implements the `PartitionLeaders` port with the SDK's metadata and routing. A node's Publish/Subscribe API uses it to
 * reach partition leaders. Errors are returned as values, where the SDK would throw.
 */
import { type Apis } from '../../protocol/core/api/apis.ts'
import {
  outcomeOf,
  reject,
  type Outcome,
  type Rejection,
} from '../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import {
  type KnownTopic,
  type LeaderApi,
  type OpenPartitionLeaders,
  type PartitionLeaders,
  type KnownPartition,
} from '../../ports/partition-leaders.ts'
import { type ListenOptions } from '../../ports/transport.ts'
import {
  requestLeaders,
  retryUntilDone,
  type PartitionQuery,
  type Located,
} from '../../client/cluster/request-leaders.ts'
import { ClusterView, type ClientPorts } from '../../client/cluster/cluster-view.ts'
import { rejectionOf, SluiceError } from '../../client/errors.ts'
import { embeddedPorts, localAddress } from './local-transport.ts'
import { remainingMs, type Deadline } from '../../client/cluster/deadline.ts'

const connectTimeoutMs = 10_000

/** Creates the `PartitionLeaders` port from the host's ports. */
export function partitionLeaders(ports: ClientPorts): OpenPartitionLeaders {
  return (listen) =>
    new PartitionLeaderClient(
      listen,
      new ClusterView(embeddedPorts(listen, ports), {
        clientId: `pubsub of node ${listen.nodeId}`,
        bootstrap: [localAddress],
        connectTimeoutMs,
      }),
    )
}

class PartitionLeaderClient implements PartitionLeaders {
  readonly #listen: ListenOptions
  readonly #cluster: ClusterView

  constructor(listen: ListenOptions, cluster: ClusterView) {
    this.#listen = listen
    this.#cluster = cluster
  }

  wallMs(): number {
    return this.#cluster.ports.clock.wallMs()
  }

  async topic(name: string, context: RequestContext): Promise<Outcome<KnownTopic>> {
    const rejection = await this.#checkDescribePermission(name, context)
    if (rejection !== undefined) return rejection
    return this.#withTopic(name, async () => {
      // Unlike the SDK, this does not wait for a new topic to appear, because the node would hold the caller's records
      // meanwhile.
      await this.#cluster.refreshUntilReached(deadlineOf(context))
      const { id, partitions, error } = this.#cluster.cache.topic(name) ?? { partitions: [] }
      if (id !== undefined) return { id, name, partitionCount: partitions.length }
      const { code, message } = error ?? { code: 'UNKNOWN_TOPIC_OR_PARTITION', message: name }
      throw new SluiceError(code, message)
    })
  }

  /**
   * This client fetches metadata as the node itself, so the caller's permission to describe the topic is checked first.
   */
  async #checkDescribePermission(
    name: string,
    context: RequestContext,
  ): Promise<Rejection | undefined> {
    if (this.#listen.topicsSeenBy === undefined) return undefined
    const outcome = await this.#listen.handler.handle('metadata', { topics: [name] }, context)
    if (!outcome.ok) return outcome
    const error = outcome.value.topics[0]?.error
    return error && reject(error.code, error.message)
  }

  async send<A extends LeaderApi>(
    { topic, partition }: KnownPartition,
    call: { readonly api: A; readonly request: Apis[A]['request'] },
    context: RequestContext,
  ): Promise<Outcome<Apis[A]['response']>> {
    const deadline = deadlineOf(context)
    const query = { topic: topic.name, partition }
    return this.#withTopic(topic.name, async () => {
      if (this.#cluster.cache.leaderOf(topic.name, partition) === undefined)
        await this.#cluster.refreshUntilReached(deadline)
      const results = await retryUntilDone(this.#cluster, [query], deadline, async (pending) => {
        const outcomes = await requestLeaders(this.#cluster, pending, {
          onFault: 'REQUEST_TIMED_OUT',
          send: async (leader, leaderQueries) => {
            checkTopicId(topic, leaderQueries)
            const timeoutMs = remainingMs(this.#cluster.ports.clock, deadline, 1)
            const { signal } = deadline
            const options = { timeoutMs, ...(signal && { signal }), caller: callerOf(context) }
            const outcome = await this.#cluster.request(leader, call.api, call.request, options)
            const error = outcome.ok ? outcome.value.partitions[0]?.error : undefined
            if (error !== undefined) return reject(error.code, error.message)
            return outcome.ok ? { ok: true, value: [outcome] } : outcome
          },
        })
        // A request with an unknown outcome is not retried.
        const unknown = outcomes.find((each) => !each.ok && outcomeOf(each.code) === 'unknown')
        if (unknown?.ok === false) throw new SluiceError(unknown.code, unknown.message)
        return outcomes
      })
      const result = results.get(query)
      if (result === undefined) throw new SluiceError('LEADER_NOT_AVAILABLE', topic.name)
      return result
    })
  }

  async close(): Promise<void> {
    await this.#cluster.close()
  }

  /** Keeps the topic in the client's metadata while `work` runs. */
  async #withTopic<T>(name: string, work: () => Promise<T>): Promise<Outcome<T>> {
    this.#cluster.use(name)
    try {
      return { ok: true, value: await work() }
    } catch (cause) {
      return rejectionOf(cause, `looking up ${name}`)
    } finally {
      this.#cluster.release(name)
    }
  }
}

function checkTopicId(topic: KnownTopic, leaderQueries: readonly Located<PartitionQuery>[]): void {
  if (leaderQueries.every(({ topicIdPartition }) => topicIdPartition.topicId === topic.id)) return
  throw new SluiceError('INCONSISTENT_TOPIC_ID', `The topic ${topic.name} was recreated.`)
}

function deadlineOf({ deadlineAtMs, signal }: RequestContext): Deadline {
  return { atMs: deadlineAtMs, ...(signal && { signal }) }
}

function callerOf({
  principal,
  clientId,
  peer,
}: RequestContext): Pick<RequestContext, 'principal' | 'clientId' | 'peer'> {
  return { principal, clientId, peer }
}
