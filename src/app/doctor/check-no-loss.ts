/**
 * The checks of `sluice doctor --no-loss`: whether a topic, and optionally a consumer group, can lose records. Records
 * must have enough in-sync replicas, be flushed before they are acknowledged, and be retained until the group has read
 * them.
 */
import { isUnlimitedRetention } from '../../config/value.ts'
import { describeStandbys } from './check-demotions.ts'
import { bad, type Finding, ok } from './finding.ts'

/** A group's progress in one partition. */
export interface PartitionProgress {
  readonly partition: number
  /** The log start offset and the end offset. */
  readonly start: number
  readonly end: number
  /** Absent if the group has no committed offset. */
  readonly committed?: number
  /** The offset of the first record that is younger than half of `retention.ms`. */
  readonly recentOffset: number
}

/** The input of the checks, collected by `gatherNoLoss`. */
export interface NoLossInfo {
  readonly topic: string
  /** The lowest replica count of any partition. */
  readonly replicaCount: number
  /** Partitions with out-of-sync replicas. */
  readonly outOfSync: readonly number[]
  /** The brokers that host those replicas. */
  readonly brokersOutOfSync: readonly number[]
  /** The brokers that are outside an ISR only because they are demoted. */
  readonly standbys?: readonly number[]
  /** Set while no controller is active, because the ISR is then no longer updated. */
  readonly isStale?: boolean
  /** The topic's effective configuration. */
  readonly config: ReadonlyMap<string, string>
  readonly group?: {
    readonly name: string
    readonly partitions: readonly PartitionProgress[]
    /** The replication factor of `__consumer_offsets`. */
    readonly offsetsReplicaCount: number
    readonly offsetsRetentionMs: number
  }
}

type Check = (info: NoLossInfo) => Finding

/** Runs all checks. */
export function checkNoLoss(info: NoLossInfo): readonly Finding[] {
  const checks = [replicas, minInSync, inSync, uncleanElection, flush, sizeLimit]
  const { group } = info
  if (group === undefined) return [...checks, retention].map((check) => check(info))
  return [
    ...checks.map((check) => check(info)),
    unreadRecords(info, group),
    commits(info, group),
    offsetsRetention(group),
    offsetsReplicas(group),
  ]
}

const replicas: Check = ({ topic, replicaCount: count }) => {
  const check = 'replication-factor'
  if (count >= 3) return ok(check, `Topic ${topic} has ${count} replicas per partition.`)
  const where = count === 1 ? '1 replica' : `${count} replicas`
  const advice = `sluice topic alter ${topic} --replication-factor 3`
  return bad(check, `Topic ${topic} has a partition with only ${where}. To add replicas: ${advice}`)
}

const minInSync: Check = ({ topic, replicaCount, config }) => {
  const check = 'min.insync.replicas'
  const set = Number(config.get(check))
  const count = set === -1 ? (replicaCount >= 3 ? 2 : 1) : set
  if (count >= 2) return ok(check, `Writes with acks=all require ${count} in-sync replicas.`)
  const why = 'A record may be acknowledged while only one broker has it'
  const advice =
    replicaCount < 2 ? 'the topic needs more replicas first.' : configCommand(topic, `${check}=2`)
  return bad(check, `${why}: ${advice}`)
}

const inSync: Check = ({ topic, outOfSync, brokersOutOfSync, standbys = [], isStale = false }) => {
  const check = 'in-sync'
  if (isStale)
    return bad(
      check,
      'No controller is active, so the in-sync replicas are unknown. See: sluice doctor',
    )
  if (outOfSync.length === 0 && standbys.length > 0) return ok(check, describeStandbys(standbys))
  if (outOfSync.length === 0) return ok(check, 'Every replica is in sync.')
  const where = `${topic}-${outOfSync.join(',')}`
  const advice = `start broker ${brokersOutOfSync.join(', ')} if it is down, or see why: sluice why topic ${topic}`
  return bad(check, `Replicas of ${where} are out of sync: ${advice}`)
}

const uncleanElection: Check = ({ topic, config }) => {
  const check = 'unclean.leader.election.enable'
  if (config.get(check) !== 'true') return ok(check, 'Unclean leader election is disabled.')
  const why = 'A replica that lacks acknowledged records may become leader'
  return bad(check, `${why}: ${configCommand(topic, `${check}=false`)}`)
}

const flush: Check = ({ topic, config }) => {
  const check = 'flush'
  if (config.get(check) === 'ack')
    return ok(check, 'Records are flushed to disk before they are acknowledged.')
  const why =
    'Records are acknowledged before they are flushed, so a power failure on all brokers can lose them'
  return bad(check, `${why}: ${configCommand(topic, 'flush=ack')}`)
}

const sizeLimit: Check = ({ topic, config }) => {
  const check = 'retention.bytes'
  const bytes = config.get(check)
  if (config.get('cleanup.policy') === 'compact')
    return ok(
      check,
      'Compaction keeps only the latest record of each key (cleanup.policy=compact).',
    )
  if (isUnlimitedRetention(bytes))
    return ok(check, `Size-based retention is off (${check}=${bytes ?? ''}).`)
  const why = `A partition of more than ${bytes ?? '?'} bytes loses its oldest records, even if unconsumed`
  return bad(check, `${why}: ${configCommand(topic, `${check}=-1`)}`)
}

const retention: Check = ({ config }) => {
  const check = 'retention.ms'
  const ms = retentionMsOf(config)
  const text = `Records are deleted after ${timeOf(ms)}, even if unconsumed. Use --group G to check that a group keeps up.`
  return ok(check, ms === Infinity ? 'Time-based retention is off.' : text)
}

type GroupInfo = NonNullable<NoLossInfo['group']>

function unreadRecords({ topic, config }: NoLossInfo, { name, partitions }: GroupInfo): Finding {
  const check = 'retention.ms'
  const ms = retentionMsOf(config)
  const advice = `add members to the group, or increase retention.ms of ${topic}`
  const missed = partitions.filter(({ committed, start }) => (committed ?? start) < start)
  if (missed.length > 0) {
    const why = `Group ${name} missed records of ${partitionsText(topic, missed)}, which were deleted before it read them`
    return bad(check, `${why}: ${advice}.`)
  }
  const lagging = partitions.filter(
    ({ committed, start, end, recentOffset }) =>
      Math.max(committed ?? 0, start) < Math.min(recentOffset, end),
  )
  if (lagging.length > 0 && ms !== Infinity) {
    const why = `Group ${name} lags by more than half of the retention time (${timeOf(ms)}) on ${partitionsText(topic, lagging)}`
    return bad(check, `${why}: ${advice}.`)
  }
  return ok(check, `Group ${name} reads records long before they are deleted.`)
}

function commits({ topic }: NoLossInfo, { name, partitions }: GroupInfo): Finding {
  const check = 'auto.offset.reset'
  const uncommitted = partitions.filter(
    ({ committed, start, end }) => committed === undefined && end > start,
  )
  if (uncommitted.length === 0)
    return ok(check, `Group ${name} has committed offsets for all non-empty partitions.`)
  const why = `Group ${name} has no committed offset for ${partitionsText(topic, uncommitted)}, and skips existing records if it starts at the latest offset`
  const advice = `keep the SDK's default from: 'earliest', and give Kafka clients auto.offset.reset=earliest`
  return bad(check, `${why}: ${advice}.`)
}

function offsetsRetention({ name, offsetsRetentionMs }: GroupInfo): Finding {
  const check = 'offsets.retention.minutes'
  if (offsetsRetentionMs === Infinity)
    return ok(check, `The committed offsets of group ${name} do not expire.`)
  const why = `Group ${name} loses its committed offsets after ${timeOf(offsetsRetentionMs)} of inactivity, and then skips or repeats records`
  return bad(check, `${why}: remove ${check} from the brokers' settings.`)
}

function offsetsReplicas({ name, offsetsReplicaCount: count }: GroupInfo): Finding {
  const check = 'offsets.topic.replication.factor'
  if (count >= 2) return ok(check, `The committed offsets of group ${name} have ${count} replicas.`)
  const advice = 'start more brokers, and the cluster adds replicas automatically'
  return bad(check, `The committed offsets of group ${name} have only 1 replica: ${advice}.`)
}

function configCommand(topic: string, change: string): string {
  return `sluice config set topic ${topic} ${change}`
}

function partitionsText(topic: string, partitions: readonly PartitionProgress[]): string {
  return `${topic}-${partitions.map(({ partition }) => partition).join(',')}`
}

/** Infinity if time-based retention is off. */
function retentionMsOf(config: NoLossInfo['config']): number {
  const ms = config.get('retention.ms')
  return isUnlimitedRetention(ms) || config.get('cleanup.policy') === 'compact'
    ? Infinity
    : Number(ms)
}

function timeOf(ms: number): string {
  const units = [
    ['days', 24 * 3_600_000],
    ['hours', 3_600_000],
    ['minutes', 60_000],
  ] as const
  for (const [unit, size] of units)
    if (ms >= 2 * size) return `${Number((ms / size).toFixed(1))} ${unit}`
  return `${ms / 1000} s`
}
