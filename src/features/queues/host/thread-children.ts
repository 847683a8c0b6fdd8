/**
 * Passes the children of `waitFor` from a handler's thread to the main thread, which adds them. The thread encodes them
 * all before its call ends, because it runs other jobs afterwards.
 */
import { rejectOption } from '../../../client/handler/options.ts'
import {
  checkJobIndex,
  FlowJob,
  type FlowJobs,
  type FlowNode,
  markUsed,
} from '../client/flows/flow-job.ts'
import { flowLimits, type NewFlowJob } from '../core/api/flows.ts'

export interface PackedJob {
  readonly job: NewFlowJob
  readonly optional: boolean
  /** Undefined unless it is a parent. */
  readonly children: readonly PackedJob[] | undefined
}

/** The result can be cloned. Rejects if a job is invalid. */
export async function packChildren(top: FlowJobs): Promise<readonly PackedJob[]> {
  let count = 0
  const pack = async (node: FlowNode, depth: number): Promise<PackedJob> => {
    checkJobIndex(count++)
    if (depth > flowLimits.depthMax)
      rejectOption(
        `no job was added, because a flow can have at most ${flowLimits.depthMax} levels`,
      )
    const job = await node.encode()
    const ends: PackedJob[] = []
    for (const chain of node.chains)
      ends.push(await pack(FlowJob.nodeOf(chain.at(-1), chain.slice(0, -1)), depth + 1))
    const children = [...ends, ...(await packAll(node.children ?? [], depth + 1))]
    return { job, optional: node.isOptional, children: node.isParent ? children : undefined }
  }
  const packAll = async (jobs: FlowJobs, depth: number): Promise<readonly PackedJob[]> => {
    markUsed(jobs)
    return Array.fromAsync(jobs, async (job) => pack(FlowJob.nodeOf(job), depth))
  }
  return packAll(top, 1)
}

export function unpackChildren(packed: readonly PackedJob[]): readonly FlowJob[] {
  return packed.map(
    ({ job, optional, children }) =>
      new FlowJob(() => job, { optional, children: children && unpackChildren(children) }),
  )
}
