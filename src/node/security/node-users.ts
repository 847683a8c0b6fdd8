/**
 * Protects the users as which nodes authenticate. A node accepts its own `sasl.jaas.config` without metadata, but during
 * a rotation the nodes have different users, and accept each other only through the stored credentials. Changing one of
 * those would split the cluster.
 */
import { type NodeId } from '../../base/id.ts'
import { type Apis, type ApiName } from '../../protocol/core/api/apis.ts'
import { reject, type Rejection } from '../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import { type Clock } from '../../ports/clock.ts'
import { type RequestHandler } from '../../ports/request-handler.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'

/** Every running node fetches from the active controller much more often than this. */
const runningMs = 10_000

export interface NodeUsersDeps {
  readonly clock: Clock
  readonly images: MetadataPublisher
  readonly nodeId: NodeId
  /** The user in this node's `sasl.jaas.config`. */
  readonly username: string
}

type Inspectors = {
  readonly [A in ApiName]?: (
    request: Apis[A]['request'],
    context: RequestContext,
  ) => Rejection | undefined
}

/** Wraps the handler of a controller listener with SASL, behind its authorization. */
export function protectingNodeUsers(handler: RequestHandler, deps: NodeUsersDeps): RequestHandler {
  const { clock, images, nodeId, username } = deps
  const seen = new Map<NodeId, { readonly principal: string; readonly atMs: number }>()
  const forgetStopped = (): void => {
    for (const [id, { atMs }] of seen) if (clock.nowMs() - atMs > runningMs) seen.delete(id)
  }
  const inspectors: Inspectors = {
    'quorum-fetch': ({ replica }, { principal }) => {
      if (!seen.has(replica.nodeId)) forgetStopped()
      if (replica.nodeId !== nodeId) seen.set(replica.nodeId, { principal, atMs: clock.nowMs() })
      return undefined
    },
    'alter-users': ({ changes }) => {
      forgetStopped()
      const nodes = [...seen, [nodeId, { principal: `User:${username}` }] as const]
      for (const { name, mechanism } of changes) {
        const ids = nodes.flatMap(([id, node]) => (node.principal === `User:${name}` ? id : []))
        const isStored = images.current().users.get(name)?.[mechanism] !== undefined
        if (isStored && ids.length > 0 && ids.length < nodes.length)
          return reject(
            'POLICY_VIOLATION',
            `Node ${ids.toSorted((one, other) => one - other).join(', ')} authenticates as ${name}, and the other nodes need that user's stored password to accept it. First give every node the same user in sasl.jaas.config.`,
          )
      }
      return undefined
    },
  }
  return {
    handle: (api, request, context) => {
      const rejection = inspectors[api]?.(request, context)
      return rejection === undefined
        ? handler.handle(api, request, context)
        : Promise.resolve(rejection)
    },
  }
}
