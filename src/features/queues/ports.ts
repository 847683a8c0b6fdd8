/**
 * The threads of a queue worker. The lock keeper renews its locks while its event loop is blocked, and a pool runs its
 * handler. A host without threads has neither, and a blocked worker then loses its locks after `lockMs`.
 */
import { type SluiceError } from '../../client/errors.ts'
import { type Notifier } from '../../runtime/notifier.ts'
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

/** A class of errors. */
export interface ErrorConstructorLike {
  /** The name of the class. */
  readonly name: string
  /** The prototype of its instances. */
  readonly prototype: Error
}

export interface PoolSpec {
  /** The URL of the module whose default export is the handler. */
  readonly module: string
  readonly count: number
  readonly memoryMbMax: number | undefined
  readonly errorClasses: readonly ErrorConstructorLike[]
  readonly storesResults: boolean
  /** Called when a thread has failed outside any job. */
  readonly onReplaced: (reason: string) => void
}

/** The data of a job, which is cloned for its thread. */
export interface PooledFields {
  readonly id: string
  readonly value: unknown
  readonly priority: string
  readonly timestampMs: number
}

interface PooledAttempt {
  readonly signal: AbortSignal
  readonly attempt: number
  readonly reportProgress: (progress: unknown) => void
}

interface PooledSettlement {
  readonly signal: AbortSignal
  readonly complete: (result: unknown) => void
  readonly fail: (error: unknown) => void
}

/** A job of one call. */
export interface PooledJob extends Omit<PooledAttempt, 'signal'> {
  /** The job as a handler on the main thread would receive it. */
  readonly job: PooledFields
  readonly batched?: PooledSettlement
}

/** The threads of one worker. */
export interface HandlerPool {
  readonly hasIdleThread: boolean
  /** Notified when a thread has become idle. */
  readonly changed: Notifier
  /** Starts the threads. `fail` is called if the module cannot be loaded. */
  readonly start: (fail: (error: SluiceError) => void) => void
  /** The handlers of `work` and `workBatch`. When their signal aborts, they end the thread. */
  readonly run: (job: PooledFields, context: PooledAttempt) => Promise<unknown>
  readonly runBatch: (
    jobs: readonly (PooledFields & PooledAttempt & PooledSettlement)[],
    context: { readonly signal: AbortSignal },
  ) => Promise<void>
  readonly close: () => Promise<void>
}

export interface HandlerThreads {
  readonly open: (spec: PoolSpec) => HandlerPool
}

declare module '../../client/cluster/cluster-view.ts' {
  interface ClientPorts {
    /** Renews the locks of a queue worker whose event loop is blocked. */
    readonly lockKeeper?: LockKeeper
    /** Runs the handlers of queue workers in threads. */
    readonly handlerThreads?: HandlerThreads
  }
}
