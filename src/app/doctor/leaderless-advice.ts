/**
 * The next step for partitions without a leader, for `sluice doctor` and `sluice topic describe`. An unclean election is
 * advised only when every replica is online, so that no replica that could still return has more records. Where an
 * election waits to compare logs, it is also named as the way to end the wait.
 */
import { isRecovering } from '../../cluster/controller/core/cluster/recovery.ts'
import { commandLine } from '../../base/command-line.ts'
import { type DescribedLogDir } from '../../protocol/core/api/log-directories.ts'

/** The replication state that the advice depends on. */
interface LeaderlessPartition {
  readonly replicas: readonly number[]
  readonly elr: readonly number[]
  readonly leaderEpoch: number
}

/** The brokers that may be unable to serve their replicas. */
export interface BrokerHealth {
  readonly fencedIds: readonly number[]
  /** Brokers with a log directory that is full or offline, or that did not respond. */
  readonly faultyIds: readonly number[]
}

/** Whether a directory may hold logs that cannot be opened now. */
export function isFaulty({ state }: Pick<DescribedLogDir, 'state'>): boolean {
  return state === 'full' || state === 'offline'
}

/** Returns the advice as one or more sentences. With `topic`, a suggested command is limited to that topic. */
export function adviseLeaderless(
  partitions: readonly LeaderlessPartition[],
  { fencedIds, faultyIds }: BrokerHealth,
  topic?: string,
): string {
  const wait = describeRecoveryWait(partitions, { fencedIds, faultyIds }, topic)
  if (wait !== undefined) return wait
  const comparison = describeComparisonWait(partitions, { fencedIds, faultyIds }, topic)
  if (comparison !== undefined) return comparison
  // Without an online ELR member, the other replicas of its partition cannot end the wait.
  const awaited = new Set(
    partitions.flatMap(({ elr, replicas }) => (elr.length > 0 ? elr : replicas)),
  )
  const down = fencedIds.filter((id) => awaited.has(id))
  if (down.length > 0)
    return `Start broker ${down.join(', ')}. If its disk is lost, start it with an empty one: sluice quorum remove-voter --help`
  const faulty = faultyIds.filter((id) => awaited.has(id))
  if (faulty.length > 0)
    return `Repair or replace the log directories of broker ${faulty.join(', ')}: sluice logdirs list`
  if (partitions.some(({ elr }) => elr.length > 0))
    return 'A replica with all acknowledged records is starting. If no leader follows, see: sluice logdirs list'
  const command = commandLine('elect unclean', [], { topic })
  return `All replicas are online, but none is known to have all acknowledged records. To continue with the most complete one: ${command}`
}

/** An online ELR member that is not elected has a log that may have been rolled back, and waits for other replicas. */
function describeComparisonWait(
  partitions: readonly LeaderlessPartition[],
  { fencedIds, faultyIds }: BrokerHealth,
  topic: string | undefined,
): string | undefined {
  const isOffline = (id: number): boolean => fencedIds.includes(id) || faultyIds.includes(id)
  const waiting = partitions.filter(
    ({ elr, replicas }) => !elr.every(isOffline) && replicas.some(isOffline),
  )
  if (waiting.length === 0) return undefined
  const listOf = (ids: readonly number[]): string =>
    [...new Set(ids)].toSorted((left, right) => left - right).join(', ')
  const online = listOf(waiting.flatMap(({ elr }) => elr.filter((id) => !isOffline(id))))
  const awaited = listOf(
    waiting.flatMap(({ elr, replicas }) =>
      (elr.some(isOffline) ? elr : replicas).filter(isOffline),
    ),
  )
  const command = commandLine('elect unclean', [], { topic })
  return `The election waits for broker ${awaited}, because broker ${online} has restarted and its disk may be an older copy. Start broker ${awaited} with all of its log directories, and replace lost disks with empty ones. If no disk was restored, you can continue without it: ${command} --force`
}

/** After a quorum recovery the ELR may be stale, so the first election waits for replicas outside it too. */
function describeRecoveryWait(
  partitions: readonly LeaderlessPartition[],
  { fencedIds, faultyIds }: BrokerHealth,
  topic: string | undefined,
): string | undefined {
  const offline = [...fencedIds, ...faultyIds]
  const waiting = partitions.filter(
    ({ leaderEpoch, replicas }) =>
      isRecovering({ leaderEpoch }) && replicas.some((id) => !offline.includes(id)),
  )
  const awaited = offline.filter((id) => waiting.some(({ replicas }) => replicas.includes(id)))
  if (awaited.length === 0) return undefined
  const command = commandLine('elect unclean', [], { topic })
  return `After the quorum recovery, the election waits for broker ${awaited.join(', ')}, which may have more records. Start it with all of its log directories, and replace lost disks with empty ones. To discard its extra records instead: ${command} --force`
}
