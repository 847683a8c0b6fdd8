/** Says why a group does not get on, from what can be seen of it from outside: its members, its offsets and those of its partitions. */
import { type Standstill } from './views.ts'

/** A group in one partition. */
export interface Progress {
  readonly topic: string
  readonly partition: number
  /** The next record that the group has to deal with. */
  readonly offset: number
  /** Undefined while no leader says where the partition ends. */
  readonly end: number | undefined
  readonly lastStableOffset: number | undefined
  /** The client id of the member that has the partition. */
  readonly owner: string | undefined
  /** For so long the offset has stayed while records waited. */
  readonly stillMs: number
}

/** Kafka's clients commit every five seconds: a group that missed two turns is not merely between commits. */
export const stillMsMax = 12_000

/** The likeliest reason, with the partition that shows it best; undefined for a group that gets on, or has nothing to do. */
export function standstillOf(
  { state, memberCount }: { readonly state: string; readonly memberCount: number },
  partitions: readonly Progress[],
): Standstill | undefined {
  const leaderless = partitions.find(({ end }) => end === undefined)
  if (leaderless !== undefined)
    return at(
      leaderless,
      'no-leader',
      `${nameOf(leaderless)} has no leader that answers, so nobody can read it. Start the brokers that hold it.`,
    )
  const waiting = partitions
    .filter((each) => lagOf(each) > 0 && (memberCount === 0 || each.stillMs >= stillMsMax))
    .toSorted((one, other) => lagOf(other) - lagOf(one))
  const [worst] = waiting
  if (worst === undefined) return undefined
  if (memberCount === 0)
    return at(
      worst,
      'no-members',
      'Records wait and the group has no members: its consumers have stopped, crashed or lost their connection.',
    )
  if (state !== 'Stable')
    return at(
      worst,
      'rebalance',
      `The group is in the state ${state}: its members have not agreed on who reads what. Its timeline says who came or went.`,
    )
  const { offset, lastStableOffset = Infinity, owner } = worst
  if (offset >= lastStableOffset)
    return at(
      worst,
      'transaction',
      `A transaction is open at offset ${lastStableOffset} of ${nameOf(worst)}, and readers of committed records wait for its end.`,
    )
  if (owner === undefined)
    return at(
      worst,
      'no-owner',
      `No member reads ${nameOf(worst)}: the group has read that topic before, and its members do not subscribe to it.`,
    )
  return at(
    worst,
    'record',
    `The consumer "${owner}" does not get past offset ${offset} of ${nameOf(worst)}: it fails or hangs at that record or one soon after, or does not commit.`,
  )
}

function lagOf({ offset, end = 0 }: Progress): number {
  return end - offset
}

function nameOf({ topic, partition }: Progress): string {
  return `${topic}-${partition}`
}

function at(
  { topic, partition, offset }: Progress,
  cause: Standstill['cause'],
  message: string,
): Standstill {
  return { cause, message, topic, partition, offset }
}
