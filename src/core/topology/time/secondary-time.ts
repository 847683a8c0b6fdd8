/**
 * Sources that read one topic with different `timestamp` functions measure different times. The last function gives the
 * topic's _primary_ time, which has the topic's name and orders a task's inputs. Each other one has a separate watermark.
 */
import { type GraphNode } from '../graph.ts'
import { type BytesRecord } from '../record.ts'

export interface SecondaryTime {
  /** Takes the place of a topic name in clocks and domains. */
  readonly name: string
  readonly topic: string
  /** Identifies the time in the topic's committed offsets. The first is 1. */
  readonly number: number
  readonly sources: readonly GraphNode[]
  /** Undefined for the record timestamp. */
  readonly timeOf: ((record: BytesRecord) => number) | undefined
}

export function secondaryTimes(
  nodes: readonly GraphNode[],
  topic: string,
): readonly SecondaryTime[] {
  const all = nodes.flatMap((node) =>
    node.role.type === 'source' && node.role.topic === topic ? { node, ...node.role } : [],
  )
  const functions = new Set(all.map(({ timestamp }) => timestamp))
  functions.delete(all.findLast(({ timeOf }) => timeOf !== undefined)?.timestamp)
  return Array.from(functions, (timestamp, at) => {
    const own = all.filter((source) => source.timestamp === timestamp)
    const sources = own.map(({ node }) => node)
    return {
      name: `${topic} ${at + 1}`,
      topic,
      number: at + 1,
      sources,
      timeOf: own.at(-1)?.timeOf,
    }
  })
}
