/**
 * The checks of `sluice broker safe-to-stop`: what would become unavailable if a broker, or all brokers of a host,
 * stopped now. Operators run it before a restart, an upgrade or host maintenance.
 */
import { canCommit, severityOf } from '../../protocol/core/api/demotion.ts'
import { type BrokerDescription, type MetadataResponse } from '../../protocol/core/api/metadata.ts'
import { type DescribeQuorumResponse } from '../../protocol/core/api/quorum.ts'
import { minInsyncReplicas, topicResource } from '../../config/effective-config.ts'
import { brokersSelectedBy, type HostedBroker } from '../../cluster/metadata/core/hosts.ts'
import { brokersOutOfSync, abbreviatedList, partitionNamesWhere } from './check-cluster.ts'
import { bad, type Finding, ok } from './finding.ts'

export interface StopInfo {
  readonly brokers: readonly (HostedBroker & Partial<Pick<BrokerDescription, 'demotion'>>)[]
  readonly topics: MetadataResponse['topics']
  readonly quorum: Pick<DescribeQuorumResponse, 'voters'>
  /** The configured `min.insync.replicas` of each topic. */
  readonly minIsr: ReadonlyMap<string, string>
  /** Brokers that did not respond. They do not count as in sync, whatever the metadata says. */
  readonly unresponsive: readonly number[]
  /** The standbys that have shown that they are caught up, by the name of the partition. They would rejoin its ISR. */
  readonly standbys?: ReadonlyMap<string, readonly number[]>
  /** Voters that did not fetch from the leader in time. */
  readonly unresponsiveVoters: readonly number[]
}

/** A voter that lags by more than this may be down, and does not count. */
const voterLagMsMax = 10_000

/** Counts the replicas that would keep running. */
type CountRemaining = (isr: readonly number[]) => number

/** Checks the effect of stopping broker `id`. If it is the first broker of its host, all brokers of that host stop. */
export function checkStop(id: number, given: StopInfo): readonly Finding[] {
  const ids = brokersSelectedBy(given.brokers, id)
  const counts = (broker: number): boolean =>
    ids.includes(broker) ||
    (!given.unresponsive.includes(broker) && canCommit(severityOf(demotionOf(given, broker))))
  const topics = given.topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((one) => ({ ...one, isr: one.isr.filter(counts) })),
  }))
  const info = { ...given, topics }
  const countRemaining: CountRemaining = (isr) => isr.filter((one) => !ids.includes(one)).length
  return [
    checkPartitions(countRemaining, info),
    checkWrites(countRemaining, info),
    checkQuorum(ids, info),
  ]
}

function checkPartitions(countRemaining: CountRemaining, info: StopInfo): Finding {
  const isAlone: PartitionFilter = ({ isr }) => isr.length > 0 && countRemaining(isr) === 0
  const alone = partitionNamesWhere(info, isAlone)
  if (alone.length === 0) return ok('partitions', 'Every partition has another replica in sync.')
  const why = `${abbreviatedList(alone)} would go offline, because no other replica is in sync`
  const { others, demotions } = outOfSync(info, isAlone)
  const wait = others === '' ? '' : `wait for broker ${others}, or `
  return bad('partitions', `${why}: ${wait}give the topic more replicas.${demotions}`)
}

function checkWrites(countRemaining: CountRemaining, info: StopInfo): Finding {
  const isShort: PartitionFilter = ({ partition, isr, replicas }, name) => {
    const value = info.minIsr.get(name) ?? '-1'
    const configs = new Map([[topicResource(name), { 'min.insync.replicas': value }]])
    const least = minInsyncReplicas({ configs }, { name, replicaCount: replicas.length })
    const left = countRemaining(isr)
    const joining = info.standbys?.get(`${name}-${partition}`) ?? []
    return left > 0 && left < isr.length && left + countRemaining(joining) < least
  }
  const short = partitionNamesWhere(info, isShort)
  if (short.length === 0) return ok('writes', 'Enough replicas stay in sync for acks=all.')
  const why = `${abbreviatedList(short)} would reject writes with acks=all (min.insync.replicas)`
  const { others, demotions } = outOfSync(info, isShort)
  if (others === '' && demotions !== '') return bad('writes', `${why}.${demotions}`)
  const advice =
    others === '' ? 'give the topic more replicas' : `wait until broker ${others} is in sync`
  return bad('writes', `${why}: ${advice}.${demotions}`)
}

type PartitionFilter = Parameters<typeof partitionNamesWhere>[1]

function demotionOf({ brokers }: StopInfo, id: number): string | undefined {
  return brokers.find((one) => one.id === id)?.demotion?.cause
}

/**
 * The out-of-sync brokers of the matching partitions, formatted as `2, 3`. Waiting does not bring a demoted one into an
 * ISR, so those are named in separate sentences.
 */
function outOfSync(
  info: StopInfo,
  matches: PartitionFilter,
): { readonly others: string; readonly demotions: string } {
  const matching = info.topics.flatMap(({ name, partitions }) =>
    partitions.filter((partition) => matches(partition, name)),
  )
  const ids = brokersOutOfSync(matching)
  const demoted = ids.filter((id) => demotionOf(info, id) !== undefined)
  const sentences = demoted.map((id) => ` Broker ${id} is demoted (${demotionOf(info, id) ?? ''}).`)
  const ordered = demoted.find((id) => demotionOf(info, id) === 'operator')
  if (ordered !== undefined) sentences.push(` To end that: sluice broker reinstate ${ordered}`)
  else if (demoted.length > 0) sentences.push(' For the cause, see: sluice doctor')
  const others = ids.filter((id) => !demoted.includes(id))
  return { others: others.join(', '), demotions: sentences.join('') }
}

function checkQuorum(
  stopping: readonly number[],
  { quorum: { voters }, unresponsiveVoters }: StopInfo,
): Finding {
  const others = voters.filter(({ nodeId }) => !stopping.includes(nodeId))
  const left = others.filter(
    ({ nodeId, lagMs }) => lagMs <= voterLagMsMax && !unresponsiveVoters.includes(nodeId),
  )
  if (others.length === voters.length || left.length > voters.length / 2)
    return ok('controller', 'A majority of the controllers remains available.')
  const why = `Only ${left.length} of ${voters.length} controllers would be left, which is not a majority`
  const unavailable = others.filter((voter) => !left.includes(voter))
  const ids = unavailable.map(({ nodeId }) => nodeId).join(', ')
  const who = ids === '' ? '' : ` Controller ${ids} is down or lagging.`
  return bad(
    'controller',
    `${why}: metadata could not change and partitions could not fail over.${who}`,
  )
}
