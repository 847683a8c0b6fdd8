/**
 * The checks of `sluice doctor` for background duties. The brokers decide each condition (`cluster/health/core`). This module
 * merges their reports, and words each condition with its remedy.
 */
import {
  type BrokerHealth,
  type Duty,
  type DutyCondition,
  dutyConditions,
  type HealthProblem,
} from '../../protocol/core/api/health.ts'
import { summarizeNames } from '../../base/counted.ts'
import { checkObjectStore, type StoreDirectory } from './check-object-store.ts'
import { bad, type Finding, note, ok } from './finding.ts'
import { formatDuration } from './format-units.ts'

/** By the ID of each unfenced broker. `unsupported`: its release does not report its health. */
export type HealthReports = ReadonlyMap<number, BrokerHealth | 'unresponsive'>

/** `topics` is a phrase, such as `orders, payments`. `duration` is empty if the condition has none. */
type Wording = (facts: {
  readonly topics: string
  readonly duration: string
}) => readonly [problem: string, remedy: string]

export const hungDiskAdvice =
  "Check the disk and the host's kernel log. Work on it resumes when it responds. Otherwise stop the node and replace the disk."
const startBrokers = 'Start the brokers that host its replicas.'
const checkStore = 'To check the store: sluice backup status'

/** A failing object store is worded by `checkObjectStore`, which also knows the disks. */
const wordings: { readonly [D in Duty]: Readonly<Record<DutyCondition<D>, Wording | undefined>> } =
  {
    backups: {
      missing: () => [
        'Backups are on, but there is no restore point yet',
        'The first one copies everything and can take long. The running broker with the lowest ID takes it, and needs backup.topics too.',
      ],
      unknown: () => [
        'The newest restore point is unknown, because the object store has not been read yet',
        checkStore,
      ],
      stale: ({ duration }) => [
        `The newest restore point is ${duration} old, more than three times backup.interval.ms`,
        'A restore would lose everything written since. If no attempt is failing, an upload is still running.',
      ],
      failing: ({ duration }) => [
        `Restore points have been failing for ${duration}`,
        'Attempts continue automatically.',
      ],
      corrupt: () => [
        'The newest restore point is corrupt',
        'To find an intact one: sluice backup status --all',
      ],
      empty: () => [
        'Restore points contain no topic, because backup.topics matches none',
        'The pattern must match whole names, and a properties file needs doubled backslashes.',
      ],
      partial: ({ topics }) => [
        `The newest restore point is partial, and lacks ${topics}`,
        'To see what it contains: sluice backup status',
      ],
    },
    'object-store': {
      failing: undefined,
      behind: ({ duration }) => [
        `Records have been waiting ${duration} for their upload to tiered storage`,
        'Look for an open transaction, or raise remote.log.manager.copy.max.bytes.per.second.',
      ],
    },
    restores: {
      unfinished: ({ topics }) => [
        `A restore is unfinished, and writes to ${topics} are rejected until it ends`,
        'If it is no longer running, repeat the same command to resume it: sluice backup restore --help',
      ],
    },
    erasure: {
      overdue: ({ duration }) => [
        `Deleted records are still on disk, ${duration} after log.erasure.delay.ms has passed`,
        'Fix the cause, and then run: sluice logdirs erase',
      ],
    },
    mirrors: {
      stopped: ({ topics }) => [
        `Mirroring of ${topics} has stopped and will not resume`,
        'To restart or promote it, see: sluice mirror status',
      ],
      waiting: ({ topics }) => [`Mirroring of ${topics} is waiting`, 'See: sluice mirror status'],
      offline: ({ topics }) => [
        `Mirroring of ${topics} is waiting for a partition that has no leader`,
        startBrokers,
      ],
      behind: ({ topics, duration }) => [
        `The mirror of ${topics} is ${duration} behind its source`,
        'Raise its throttle or add bandwidth. See: sluice mirror status',
      ],
      partial: () => ['A mirror copies only part of what it should', 'See: sluice mirror status'],
    },
    schedules: {
      blocked: ({ topics }) => [
        `Schedules of ${topics} are blocked`,
        'Fix the cause, or pause or remove them. See: sluice schedule list',
      ],
      'dead-lettered': ({ topics }) => [
        `Scheduled records for ${topics} could not be delivered and were dead-lettered`,
        'To see why, and to retry or delete them: sluice dlq --help',
      ],
      skipped: ({ topics }) => [
        `Schedules of ${topics} skipped occurrences in the last hour`,
        'The brokers log the times as schedule-occurrences-skipped. To catch up on more, raise catchUpMs.',
      ],
      offline: () => [
        'Schedules and scheduled records are waiting for a partition of __scheduled that has no leader',
        startBrokers,
      ],
      late: ({ topics, duration }) => [
        `Scheduled records for ${topics} are ${duration} overdue`,
        'Check that their partitions have a leader and enough in-sync replicas.',
      ],
    },
    queues: {
      'lookahead-full': ({ topics }) => [
        `A queue on ${topics} has so many jobs waiting for their keys that the jobs of other keys wait too`,
        'Let the blocking jobs finish, cancel them, or raise the group config sluice.share.key.lookahead. The metric sluice_share_group_lookahead_full names the group.',
      ],
      'past-retention': ({ topics }) => [
        `A queue on ${topics} has unfinished jobs that are older than retention.ms, so the log keeps growing`,
        'Start or resume its workers, purge the queue, or delete its group if it is no longer used. To find the group: sluice group list',
      ],
      'retention-blocked': ({ topics }) => [
        `Retention deletes no records of ${topics}, because a share coordinator has not reported its unfinished jobs`,
        'Check that every partition of __share_group_state has a leader and enough in-sync replicas.',
      ],
      'near-size-limit': ({ topics }) => [
        `The backlog of a queue on ${topics} takes more than half of retention.bytes, at which it rejects new jobs`,
        'Raise retention.bytes, add workers, or retry or cancel the oldest jobs.',
      ],
      'lookahead-paused': ({ topics }) => [
        `A queue on ${topics} has jobs waiting for so many keys that its leader looks for other keys only slowly`,
        'This ends when those jobs finish or the lookahead is full. Check whether they are slow or being retried. The metric sluice_share_group_lookahead_paused names the group.',
      ],
    },
    replication: {
      diverged: ({ topics }) => [
        `The leader of a partition of ${topics} lacks committed records, because disks were restored from older copies`,
        'The replica that has them keeps them, and does not replicate. To choose the replica whose log continues, see --replica in: sluice elect unclean --help',
      ],
      corrupt: ({ topics }) => [
        `A replica of ${topics} is corrupt on disk, and is not repaired yet`,
        'The repair needs a replica that has those records. Start the brokers that are down, upgrade those that run 0.5.0, and check the disk.',
      ],
      lost: ({ topics }) => [
        `Records of ${topics} are corrupt on disk, and no replica has an intact copy`,
        'Consumers stop at them, and a coordinator cannot load a partition of an internal topic that has them. Check the disks. Move each group past them with group reset-offsets, or delete only them from a compacted or internal topic: sluice topic delete-records TOPIC --lost',
      ],
    },
    clocks: {
      skewed: ({ duration }) => [
        `A host's clock differs from the cluster time by ${duration}`,
        'The node uses the cluster time instead. Synchronize the clock, for example with NTP.',
      ],
      unconfirmed: () => [
        'The cluster time is unconfirmed, so schedules and records with deliverAtMs wait, and expiry is delayed',
        'Synchronize the clocks, and start or unregister the nodes that are down.',
      ],
    },
    'disk-io': {
      hung: () => ['A disk hangs', hungDiskAdvice],
    },
    tables: {
      failing: ({ topics }) => [
        `The Iceberg table of ${topics} is failing`,
        'Its writer keeps retrying, and the topic keeps the records that the table lacks. See: sluice table list',
      ],
      paused: ({ topics }) => [`The Iceberg table of ${topics} is paused`, ''],
      offline: ({ topics }) => [
        `The Iceberg table of ${topics} is waiting for a partition that has no leader`,
        startBrokers,
      ],
      behind: ({ topics, duration }) => [
        `The Iceberg table of ${topics} is ${duration} behind`,
        'Unless this is a backfill, check the CPU of its writer and the speed of the warehouse. See: sluice table list',
      ],
    },
  }

/** A restore point can also lack the state of groups, which belongs to no topic. */
const unnamed: Readonly<Record<string, string>> = { backups: 'some topics or groups' }
const detailCountMax = 3
const duties = 'backups, uploads, restores, mirrors, schedules and tables'

/** A duty passes only if every running broker has reported. */
export function checkDuties(
  reports: HealthReports,
  directories: readonly StoreDirectory[],
): readonly Finding[] {
  const sorted = [...reports].toSorted(([one], [other]) => one - other)
  const silent = sorted.flatMap(([id, report]) => (report === 'unresponsive' ? id : [])).join(', ')
  const known = sorted.flatMap(([, report]) => (typeof report === 'string' ? [] : report))
  const problems = problemsOf(known)
  const names = new Set([...Object.keys(dutyConditions), ...problems.keys()])
  const findings = [...names].flatMap((duty) => {
    const failed = describeProblems(duty, problems.get(duty) ?? [])
    const store = duty === 'object-store' ? checkObjectStore(directories) : []
    const all = [...store.filter(({ isOk }) => !isOk), ...failed]
    if (all.length > 0 || silent !== '') return all
    return known.length === 0 ? store : [...store, ...passed(duty, problems.has(duty), known)]
  })
  if (!problems.has('replication')) findings.push(...describeRepairs(sorted))
  if (silent !== '')
    findings.push(
      bad(
        'duties',
        `The state of ${duties} is unknown on broker ${silent}, which did not report it.`,
      ),
    )
  return findings
}

function describeRepairs(
  reports: readonly (readonly [number, BrokerHealth | string])[],
): readonly Finding[] {
  const counts = reports.flatMap(([id, report]) =>
    typeof report === 'string' || report.repairedRangeCount === undefined
      ? []
      : `${report.repairedRangeCount} on broker ${id}`,
  )
  if (counts.length === 0) return []
  const message = `Corrupt ranges of logs were repaired: ${counts.join(', ')}. Check the disks. The log event extent-corrupt names each range.`
  return [note('replication', message)]
}

/** The checks whose only problems are partitions without a leader, or brokers that do not respond. */
export function dutiesFailedByOutage(reports: HealthReports): readonly string[] {
  const known = [...reports.values()].filter((report) => typeof report !== 'string')
  const offline = [...problemsOf(known)].filter(
    ([, problems]) =>
      problems.length > 0 && problems.every(({ condition }) => condition === 'offline'),
  )
  return ['duties', ...offline.map(([duty]) => duty)]
}

/** The problems of each duty in use. Of backups, the first broker takes the restore points, and the others learn of them late. */
function problemsOf(
  reports: readonly BrokerHealth[],
): ReadonlyMap<string, readonly HealthProblem[]> {
  const byDuty = new Map<string, readonly HealthProblem[]>()
  for (const { duty, problems } of reports.flatMap((report) => report.duties))
    if (duty !== 'backups' || !byDuty.has(duty))
      byDuty.set(duty, [...(byDuty.get(duty) ?? []), ...problems])
  return byDuty
}

/** One finding per condition. A condition of a newer release is shown by its name. */
function describeProblems(duty: string, problems: readonly HealthProblem[]): readonly Finding[] {
  const known = new Map<string, Wording | undefined>(
    Object.entries(wordings).flatMap(([name, own]) => (name === duty ? Object.entries(own) : [])),
  )
  const conditions = new Set([...known.keys(), ...problems.map(({ condition }) => condition)])
  return [...conditions].flatMap((condition) => {
    const same = problems.filter((problem) => problem.condition === condition)
    const fallback: Wording = () => [`The check ${duty} reports the condition ${condition}`, '']
    const wording = known.has(condition) ? known.get(condition) : fallback
    if (same.length === 0 || wording === undefined) return []
    const names = [...new Set(same.flatMap(({ topics }) => topics))].toSorted()
    const [problem, remedy] = wording({
      topics: names.length === 0 ? (unnamed[duty] ?? 'some topics') : summarizeNames(names),
      duration: formatDuration(Math.max(...same.map(({ durationMs = 0 }) => durationMs))),
    })
    const details = [...new Set(same.flatMap(({ detail }) => detail?.replace(/\.$/, '') ?? []))]
    const shown = [
      ...details.slice(0, detailCountMax),
      ...(details.length > detailCountMax ? ['and more'] : []),
    ]
    const cause = shown.length === 0 ? '' : `: ${shown.join('; ')}`
    // A command ends its line, so that it can be copied.
    const end = remedy === '' && cause.includes(': sluice ') ? '' : `. ${remedy}`.trimEnd()
    return [{ ...bad(duty, problem + cause + end), condition }]
  })
}

function passed(
  duty: string,
  isInUse: boolean,
  reports: readonly BrokerHealth[],
): readonly Finding[] {
  if (duty === 'backups') return [isInUse ? describeRestorePoint(reports) : noBackups]
  if (!isInUse) return []
  if (duty === 'mirrors') return [ok(duty, 'Every mirror topic is being copied.')]
  if (duty === 'queues') return [ok(duty, 'No key holds up the other keys of an ordered queue.')]
  if (duty === 'tables') return [ok(duty, 'Every Iceberg table is being written.')]
  return duty === 'schedules'
    ? [ok(duty, 'Schedules and scheduled records are being delivered.')]
    : []
}

const noBackups = note(
  'backups',
  'No backup is configured: the cluster takes no restore points. To take them, set remote.log.storage.url and backup.topics.',
)

function describeRestorePoint(reports: readonly BrokerHealth[]): Finding {
  const point = reports.find(({ restorePoint }) => restorePoint !== undefined)?.restorePoint
  if (point === undefined)
    return note(
      'backups',
      'The newest restore point is recent. Its contents have not been checked yet.',
    )
  const { ageMs, topicCount, omittedTopicCount, lacksCredentials } = point
  const message = `The newest restore point is ${formatDuration(ageMs)} old and has ${topicCount} of ${topicCount + omittedTopicCount} topics.`
  return lacksCredentials
    ? note(
        'backups',
        `${message} It lacks the users' credentials: set backup.encryption.key on all nodes.`,
      )
    : ok('backups', message)
}
