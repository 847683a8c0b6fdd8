/** The messages between a worker's main thread and a thread that runs its handler. A thread has one call at a time. */
import { type ParentState } from '../client/flows/running-job.ts'
import { type FlowJobView } from '../core/api/flows.ts'
import type { PooledFields } from '../ports.ts'
import { type PackedJob } from './thread-children.ts'
import { type PackedThrow } from './thread-errors.ts'

export interface ThreadData {
  /** The URLs of the thread's own program and of the handler's module. */
  readonly program: string
  readonly module: string
  readonly storesResults: boolean
  readonly progressBytesMax: number
}

export interface ThreadJob {
  readonly fields: PooledFields
  readonly attempt: number
  readonly parent: Omit<ParentState, 'read'> | undefined
}

export type ToThread =
  | { readonly type: 'run'; readonly jobs: readonly ThreadJob[]; readonly isBatch: boolean }
  /** Without `index`, the whole call is aborted. */
  | { readonly type: 'abort'; readonly index?: number; readonly reason: PackedThrow }
  | { readonly type: 'page'; readonly readId: number; readonly page: ThreadPage }

export type ThreadPage =
  | { readonly children: readonly FlowJobView[] }
  | { readonly thrown: PackedThrow }

/** A result is JSON, or says why it has none. */
export type ThreadOutcome =
  | { readonly json: string | undefined }
  | { readonly problem: string }
  | { readonly thrown: PackedThrow }

export type FromThread =
  | { readonly type: 'ready' }
  | {
      readonly type: 'output'
      readonly stream: 'stdout' | 'stderr'
      readonly chunk: string | Uint8Array
    }
  | { readonly type: 'progress'; readonly index: number; readonly json: string }
  /** Requests a `page` of a job's children. */
  | {
      readonly type: 'read'
      readonly readId: number
      readonly index: number
      readonly step: number
      readonly first: number
    }
  /** The job has called `waitFor`. Its outcome follows. */
  | { readonly type: 'waits'; readonly index: number; readonly children: readonly PackedJob[] }
  /** One job of a batch. */
  | { readonly type: 'settled'; readonly index: number; readonly outcome: ThreadOutcome }
  | { readonly type: 'ended'; readonly outcome: ThreadOutcome }
