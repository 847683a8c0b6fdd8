/**
 * Sources that read one topic with different `timestamp` functions measure different times. The _primary_ time has the
 * topic's name and orders a task's inputs. Each other one has a separate watermark.
 */
import { type GraphNode } from '../graph.ts'
import { type BytesRecord } from '../record.ts'
import { TimeGraph } from './time-graph.ts'
import { entryOf, hashOf } from '../offset-metadata.ts'
import { decodeReport, encodeReport, type InputReport } from './input-report.ts'

export interface TopicTime {
  /** Takes the place of a topic name in clocks and domains. */
  readonly name: string
  readonly topic: string
  /** The position among the topic's times, which may differ in another version of the topology. */
  readonly number: number
  readonly sources: readonly GraphNode[]
  /** The user's function behind `timeOf`. */
  readonly timestamp: unknown
  /** Undefined for the record timestamp. */
  readonly timeOf: ((record: BytesRecord) => number) | undefined
}

/** Limits the size of an identity. One name in common is enough to recognize it. */
const listedNameCount = 12

/**
 * Returns the times of a topic by number, beginning with the primary one. That is the last function among the sources
 * whose records meet another topic, if any do: only they need the order of the inputs.
 */
export function topicTimes(nodes: readonly GraphNode[], topic: string): readonly TopicTime[] {
  const all = nodes.flatMap((node) =>
    node.role.type === 'source' && node.role.topic === topic ? { node, ...node.role } : [],
  )
  const graph = new TimeGraph(nodes)
  const meeting = new Set(all.length > 1 ? nodes.flatMap((node) => graph.meetingAt(node)) : [])
  const joined = all.filter(({ node }) => meeting.has(node))
  const primary = (joined.length > 0 ? joined : all).findLast(
    ({ timeOf }) => timeOf !== undefined,
  )?.timestamp
  const functions = new Set([primary, ...all.map(({ timestamp }) => timestamp)])
  return Array.from(functions, (timestamp, number) => {
    const own = all.filter((source) => source.timestamp === timestamp)
    const sources = own.map(({ node }) => node)
    const name = number === 0 ? topic : `${topic} ${number}`
    return { name, topic, number, sources, timestamp, timeOf: own.at(-1)?.timeOf }
  })
}

/** `downstream` are the nodes that the time's records reach, and `stampedTopics` those that carry its stamps. */
export function timeIdentity(
  timestamp: unknown,
  downstream: readonly GraphNode[],
  stampedTopics: readonly string[],
): string {
  const storesOf = (nodes: readonly GraphNode[]): readonly string[] =>
    nodes.flatMap((node) => node.stores().map(({ name }) => name))
  const timers = downstream.filter(({ time }) => time.hasTimers === true)
  // The two sides of a join have the same stores, but different names.
  const names = [...storesOf(downstream), ...timers.map(({ name }) => name)].sort()
  const state = [...new Set([...storesOf(timers), ...stampedTopics])].sort()
  return [[String(timestamp), ...names].join(' '), ...state.slice(0, listedNameCount)]
    .map((text) => hashOf(text))
    .join('.')
}

export function isTimeEntry(entry: string): boolean {
  return /^(?:i|t\d*)=/.test(entry)
}

/**
 * Relates the times of a user's topic to the reports in a committed offset, which another version of the topology may
 * have written. A time must never resume from the watermark of another one, because its records would be late.
 * Functions have no persistent names, so a time is recognized by the state that depends on it.
 *
 * Format: `i=SIGNATURE.STATE.STATE,SIGNATURE...`, with one identity for each of `t=`, `t1=` and so on. The primary time
 * has the number 0. A repartition topic has only that one, and no identities.
 */
export class CommittedTimes {
  readonly #identities: readonly string[]

  constructor(identities: readonly string[]) {
    this.#identities = identities
  }

  /** `reports` are indexed by number. */
  encode(reports: readonly InputReport[]): readonly string[] {
    const entries = reports.map((report, number) => encodeReport(report, number))
    return this.#identities.length === 0 ? entries : [`i=${this.#identities.join(',')}`, ...entries]
  }

  /** Returns undefined for a new time. If several reports may be its own, the lowest one makes no record late. */
  decode(metadata: string, number = 0): InputReport | undefined {
    const committed = entryOf(metadata, 'i=')?.split(',')
    const own = this.#identities[number]
    if (committed === undefined || own === undefined) return decodeReport(metadata, number)
    const isOwn = (identity: string): boolean =>
      committed.includes(own)
        ? identity === own
        : !this.#identities.includes(identity) && sharesState(identity, own)
    return committed
      .flatMap((identity, at) => (isOwn(identity) ? (decodeReport(metadata, at) ?? []) : []))
      .sort((one, other) => one.watermarkMs - other.watermarkMs)[0]
  }
}

function sharesState(one: string, other: string): boolean {
  const stateOf = (identity: string): readonly string[] => identity.split('.').slice(1)
  return stateOf(one).some((hash) => stateOf(other).includes(hash))
}
