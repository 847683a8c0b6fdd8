/**
 * The checks of `sluice broker safe-to-stop`: what would become unavailable if a broker, or all brokers of a host,
 * stopped now. Operators run it before a restart, an upgrade or host maintenance.
 */
import { type MetadataResponse } from '../../core/api/metadata.ts'
import { type DescribeQuorumResponse } from '../../core/api/quorum.ts'
import { minInsyncReplicas, topicResource } from '../../core/config/effective-config.ts'
import { brokersSelectedBy, type HostedBroker } from '../../core/metadata/machines.ts'
import { brokersOutOfSync, named, partitionNamesWhere } from './check-cluster.ts'
import { bad, type Finding, ok } from './finding.ts'

export interface StopFacts {
  readonly brokers: readonly HostedBroker[]
  readonly topics: MetadataResponse['topics']
  readonly quorum: Pick<DescribeQuorumResponse, 'voters'>
  /** The configured `min.insync.replicas` of each topic. */
  readonly minIsr: ReadonlyMap<string, string>
  /** Brokers that did not respond. They do not count as in sync, whatever the metadata says. */
  readonly silent: readonly number[]
  /** Voters that did not fetch from the leader in time. */
  readonly silentVoters: readonly number[]
}

/** A voter that lags by more than this may be down, and does not count. */
const voterLagMsMax = 10_000

/** Counts the replicas that would keep running. */
type LeftOf = (isr: readonly number[]) => number

/** Checks the effect of stopping broker `id`. If it is the first broker of its host, all brokers of that host stop. */
export function checkStop(id: number, given: StopFacts): readonly Finding[] {
  const ids = brokersSelectedBy(given.brokers, id)
  const counts = (broker: number): boolean => ids.includes(broker) || !given.silent.includes(broker)
  const topics = given.topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((one) => ({ ...one, isr: one.isr.filter(counts) })),
  }))
  const facts = { ...given, topics }
  const leftOf: LeftOf = (isr) => isr.filter((one) => !ids.includes(one)).length
  return [checkPartitions(leftOf, facts), checkWrites(leftOf, facts), checkQuorum(ids, facts)]
}

function checkPartitions(leftOf: LeftOf, facts: StopFacts): Finding {
  const isAlone: IsWanted = ({ isr }) => isr.length > 0 && leftOf(isr) === 0
  const alone = partitionNamesWhere(facts, isAlone)
  if (alone.length === 0) return ok('partitions', 'Every partition has another replica in sync.')
  const why = `${named(alone)} would go offline, because no other replica is in sync`
  const others = outOfSync(facts, isAlone)
  const wait = others === '' ? '' : `wait for broker ${others}, or `
  return bad('partitions', `${why}: ${wait}give the topic more replicas.`)
}

function checkWrites(leftOf: LeftOf, facts: StopFacts): Finding {
  const isShort: IsWanted = ({ isr, replicas }, name) => {
    const value = facts.minIsr.get(name) ?? '-1'
    const configs = new Map([[topicResource(name), { 'min.insync.replicas': value }]])
    const least = minInsyncReplicas({ configs }, { name, replicaCount: replicas.length })
    const left = leftOf(isr)
    return left > 0 && left < isr.length && left < least
  }
  const short = partitionNamesWhere(facts, isShort)
  if (short.length === 0) return ok('writes', 'Enough replicas stay in sync for acks=all.')
  const why = `${named(short)} would reject writes with acks=all (min.insync.replicas)`
  const others = outOfSync(facts, isShort)
  const advice =
    others === '' ? 'give the topic more replicas' : `wait until broker ${others} is in sync`
  return bad('writes', `${why}: ${advice}.`)
}

type IsWanted = Parameters<typeof partitionNamesWhere>[1]

/** The out-of-sync brokers of the matching partitions, formatted as `2, 3`. */
function outOfSync({ topics }: StopFacts, isWanted: IsWanted): string {
  const wanted = topics.flatMap(({ name, partitions }) =>
    partitions.filter((partition) => isWanted(partition, name)),
  )
  return brokersOutOfSync(wanted).join(', ')
}

function checkQuorum(
  stopping: readonly number[],
  { quorum: { voters }, silentVoters }: StopFacts,
): Finding {
  const others = voters.filter(({ nodeId }) => !stopping.includes(nodeId))
  const left = others.filter(
    ({ nodeId, lagMs }) => lagMs <= voterLagMsMax && !silentVoters.includes(nodeId),
  )
  if (others.length === voters.length || left.length > voters.length / 2)
    return ok('controller', 'A majority of the controllers remains available.')
  const why = `Only ${left.length} of ${voters.length} controllers would be left, which is not a majority`
  const away = others.filter((voter) => !left.includes(voter))
  const ids = away.map(({ nodeId }) => nodeId).join(', ')
  const who = ids === '' ? '' : ` Controller ${ids} is down or lagging.`
  return bad(
    'controller',
    `${why}: metadata could not change and partitions could not fail over.${who}`,
  )
}
