/**
 * Renews a queue worker's locks while its event loop is blocked, which only another thread can do. A host without
 * threads has no keeper, and a blocked worker then loses its locks after `lockMs`.
 */
import { type ShareFetchRequest } from './core/api/share-groups.ts'

/** A member of a share group, and the topics in which it may hold locks. */
export interface LockHolder {
  readonly member: Pick<ShareFetchRequest, 'groupId' | 'memberId' | 'worker'>
  readonly topics: readonly string[]
}

/** A sign of life from a worker's event loop. Both times count from it. */
export interface LockPlan {
  readonly holders: readonly LockHolder[]
  /** Without another plan, the keeper starts to renew after this long. */
  readonly afterMs: number
  /** It stops after this long, so that a worker that is stuck loses its locks. */
  readonly untilMs: number
}

export interface LockKeeper {
  /** Replaces the plan of the worker `id`. Undefined removes it. */
  readonly update: (id: string, plan: LockPlan | undefined) => void
}

declare module '../../client/cluster/cluster-view.ts' {
  interface ClientPorts {
    /** Renews the locks of a queue worker whose event loop is blocked. */
    readonly lockKeeper?: LockKeeper
  }
}
