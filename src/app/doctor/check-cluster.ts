/**
 * The checks of `sluice doctor` for a whole cluster: brokers, the metadata quorum, partitions, disks, hanging
 * transactions, background duties and security settings.
 */
import { isInternalTopic } from '../../protocol/core/api/internal-topics.ts'
import { type DescribedLogDir } from '../../protocol/core/api/log-directories.ts'
import { type MetadataResponse } from '../../protocol/core/api/metadata.ts'
import { type DescribeQuorumResponse } from '../../protocol/core/api/quorum.ts'
import { superUserWarnings } from '../../cluster/controller/core/security/acls.ts'
import { countHosts, hostIdOf } from '../../cluster/metadata/core/hosts.ts'
import { exceptionRisks } from '../../config/security-policy.ts'
import { type DoctorView } from '../../protocol/http/core/views.ts'
import { commandLine } from '../../base/command-line.ts'
import {
  checkDuties,
  dutiesFailedByOutage,
  type HealthReports,
  hungDiskAdvice,
} from './check-duties.ts'
import { type StoreDirectory } from './check-object-store.ts'
import { note, bad, type Finding, ok } from './finding.ts'
import { adviseLeaderless, isFaulty } from './leaderless-advice.ts'
import { checkDemotions, describeStandbys, standbyIds } from './check-demotions.ts'
import { type HandshakeProblem } from '../../protocol/core/api/health.ts'
import { formatDuration } from './format-units.ts'

/** A log directory of a broker that responded. */
type BrokerDirectory = StoreDirectory & Pick<DescribedLogDir, 'state'>

/** The input of the checks, collected by `gatherCluster`. */
export interface ClusterInfo {
  readonly metadata: Pick<MetadataResponse, 'brokers' | 'topics'>
  /** Undefined if no quorum leader responded. */
  readonly quorum: Pick<DescribeQuorumResponse, 'voters'> | undefined
  /** Why `quorum` is undefined, unless a broker has confirmed that no controller is active. */
  readonly quorumFailure?: string
  readonly directories: readonly BrokerDirectory[]
  /** Unfenced brokers that did not respond to this host. */
  readonly unresponsive: readonly number[]
  /** The IDs of hanging transactions. Undefined unless every coordinator responded. */
  readonly hanging: readonly string[] | undefined
  readonly health: HealthReports
  /** A fenced broker may be running, and know why it cannot reach the controllers. */
  readonly healthOfFenced?: HealthReports
  /** `super.users` by broker ID, for brokers that have an authorizer and returned their configuration. */
  readonly superUsers: ReadonlyMap<number, string>
  /** By broker ID: the values of `security.exceptions`, and `http.anonymous.enable` if it is set. */
  readonly exceptions?: ReadonlyMap<number, readonly string[]>
}

/** A voter that lags by more than this could not take over promptly. */
const voterLagMsMax = 10_000
const namedCountMax = 5

/** Runs all checks. */
export function checkCluster(info: ClusterInfo): readonly Finding[] {
  return [
    ...[unlessStale(brokers), quorum, unlessStale(leaders), unlessStale(replicas)],
    ...[disks, transactions],
  ]
    .map((check) => check(info))
    .concat(
      isQuorumLost(info) ? [] : noteSingleReplicas(info.metadata),
      checkDemotions(info.metadata.brokers),
    )
    .concat(checkDuties(info.health, info.directories), checkSuperUsers(info))
    .concat(checkExceptions(info), checkCertificates(info.health, info.healthOfFenced))
}

/** The findings as the HTTP API returns them, for the console's overview. */
export function doctorViewOf(info: ClusterInfo, others: readonly Finding[] = []): DoctorView {
  const findings = [...checkCluster(info), ...others]
  const outage = checksFailedByOutage(info)
  return {
    ok: findings.every(({ isOk }) => isOk),
    findings: findings.map(({ check, isOk, message, isNote = false, condition = null }) => ({
      check,
      ok: isOk,
      message,
      isOutage: !isOk && outage.includes(check),
      isNote,
      condition,
    })),
  }
}

/**
 * The checks that fail, if they do, only because nodes are down or unresponsive. A check that also has another reason to
 * fail is not included.
 */
function checksFailedByOutage(info: ClusterInfo): readonly string[] {
  const { metadata, unresponsive } = info
  const fencedIds = metadata.brokers.filter(({ isFenced }) => isFenced).map(({ id }) => id)
  const isDown = (id: number): boolean => [...fencedIds, ...unresponsive].includes(id)
  const partitions = metadata.topics.flatMap((topic) => topic.partitions)
  const outOfSync = brokersOutOfSync(partitions)
  const isStale = isQuorumLost(info)
  const explained = {
    brokers: true,
    controller:
      info.quorumFailure === undefined &&
      info.quorum?.voters.some(({ hungDisk }) => hungDisk !== undefined) !== true,
    leaders: partitions.every((one) => one.leader !== undefined || one.replicas.some(isDown)),
    replicas: isStale || (outOfSync.length > 0 && outOfSync.every(isDown)),
    disks: unresponsive.length > 0,
    transactions: info.hanging === undefined,
  }
  return [
    ...Object.entries(explained).flatMap(([check, isExplained]) => (isExplained ? check : [])),
    ...dutiesFailedByOutage(info.health),
  ]
}

/** A note, because the operator may have chosen one replica. */
function noteSingleReplicas({ brokers, topics }: ClusterInfo['metadata']): readonly Finding[] {
  const hostCount = countHosts(brokers.filter(({ isDraining }) => isDraining !== true))
  const names = topics
    .filter(({ partitions }) => partitions.some((one) => one.replicas.length === 1))
    .map(({ name }) => name)
  const [first] = names
  if (hostCount < 2 || first === undefined) return []
  const command = `sluice topic alter ${first} --replication-factor ${Math.min(3, hostCount)}`
  const message = `Topics with only one replica are unavailable while its broker is down: ${abbreviatedList(names)}. To add replicas: ${command}`
  return [note('replication-factor', message)]
}

/** Notes, because the operator chose them, and a rolling restart waits for a `doctor` that passes. */
function checkExceptions({ exceptions }: ClusterInfo): readonly Finding[] {
  const risks = {
    ...exceptionRisks,
    'http.anonymous.enable': 'a listener without authentication may stay open beside secured ones',
  }
  return Object.entries(risks).flatMap(([name, risk]) => {
    const ids = [...(exceptions ?? [])].flatMap(([id, own]) => (own.includes(name) ? id : []))
    if (ids.length === 0) return []
    const setting = name in exceptionRisks ? `security.exceptions=${name}` : `${name}=true`
    return note('security', `Not secure: ${risk} (${setting} on broker ${ids.join(', ')}).`)
  })
}

/** One finding for each `super.users` entry that matches no principal, naming all brokers that have it. */
function checkSuperUsers({ superUsers }: ClusterInfo): readonly Finding[] {
  const byRemark = new Map<string, number[]>()
  for (const [id, setting] of superUsers)
    for (const note of superUserWarnings(setting)) byRemark.getOrInsert(note, []).push(id)
  return Array.from(byRemark, ([note, ids]) =>
    bad('super-users', `${note} Correct or remove it on broker ${ids.join(', ')}.`),
  )
}

/** Fails a passing check if no controller is active, because the metadata is then no longer updated. */
function unlessStale(check: Check): Check {
  return (info) => {
    const finding = check(info)
    if (!isQuorumLost(info) || !finding.isOk) return finding
    const why = 'Unknown while no controller is active. Last known state'
    return bad(finding.check, `${why}: ${finding.message}`)
  }
}

function isQuorumLost(info: ClusterInfo): boolean {
  return info.quorum === undefined && info.quorumFailure === undefined
}

type Check = (info: ClusterInfo) => Finding

const brokers: Check = ({ metadata }) => {
  const fencedIds = metadata.brokers.filter(({ isFenced }) => isFenced).map(({ id }) => id)
  const [first] = fencedIds
  const count = metadata.brokers.length
  if (first === undefined)
    return ok('brokers', count === 1 ? 'The only broker is up.' : `All ${count} brokers are up.`)
  const advice = `start it if it is down, or see why: sluice why broker ${first}`
  return bad('brokers', `Broker ${fencedIds.join(', ')} is fenced: ${advice}`)
}

const quorum: Check = ({ quorum: known, quorumFailure }) => {
  if (quorumFailure !== undefined)
    return bad(
      'controller',
      `The state of the quorum is unknown: ${quorumFailure}. If a node is busy, see: sluice top`,
    )
  if (known === undefined) {
    const why = 'No controller is active, so metadata cannot change and partitions cannot fail over'
    return bad(
      'controller',
      `${why}: start a majority of the controllers. If most of their disks are lost: sluice quorum recover --help`,
    )
  }
  const hung = known.voters.flatMap(({ nodeId, hungDisk }) =>
    hungDisk === undefined ? [] : `on controller ${nodeId}, ${hungDisk}`,
  )
  if (hung.length > 0) {
    const why = 'A metadata disk hangs, so its controller cannot help to commit changes'
    return bad('controller', `${why}: ${hung.join('; ')}. ${hungDiskAdvice}`)
  }
  const lagging = known.voters.filter(({ lagMs }) => lagMs > voterLagMsMax)
  if (lagging.length === 0)
    return ok('controller', `A controller is active, and all voters are caught up.`)
  const ids = lagging.map(({ nodeId }) => nodeId).join(', ')
  const why = `Controller ${ids} is down or lagging, and one more failure may stop the quorum`
  return bad(
    'controller',
    `${why}: start it, or if its disk is lost see: sluice quorum remove-voter --help`,
  )
}

const leaders: Check = ({ metadata, directories, unresponsive }) => {
  const names = partitionNamesWhere(metadata, ({ leader }) => leader === undefined)
  if (names.length === 0) return ok('leaders', 'Every partition has a leader.')
  const partitions = metadata.topics.flatMap((topic) => topic.partitions)
  const advice = adviseLeaderless(
    partitions.filter(({ leader }) => leader === undefined),
    {
      fencedIds: metadata.brokers.filter(({ isFenced }) => isFenced).map(({ id }) => id),
      faultyIds: [
        ...new Set([...unresponsive, ...directories.filter(isFaulty).map(({ broker }) => broker)]),
      ],
    },
  )
  return bad('leaders', `No leader for ${abbreviatedList(names)}: reads and writes fail. ${advice}`)
}

const replicas: Check = ({ metadata }) => {
  const names = partitionNamesWhere(
    metadata,
    (partition) => missingReplicas(metadata, partition).length > 0,
  )
  if (names.length === 0)
    return (
      checkColocatedReplicas(metadata) ??
      noteReassignments(metadata) ??
      noteStandbys(metadata) ??
      ok('replicas', 'Every replica is in sync.')
    )
  const why = `Replicas of ${abbreviatedList(names)} are out of sync, and one more failure may stop writes`
  const ids = brokersOutOfSync(
    metadata.topics
      .flatMap(({ partitions }) => partitions)
      .map((one) => ({ replicas: missingReplicas(metadata, one), isr: [] })),
  )
  const demoted = ids.filter((id) =>
    metadata.brokers.some((one) => one.id === id && !one.isFenced && one.demotion !== undefined),
  )
  const others = ids.filter((id) => !demoted.includes(id))
  const advice = [
    ...(others.length > 0
      ? [`check whether broker ${others.join(', ')} is down, slow or out of disk space`]
      : []),
    ...(demoted.length > 0
      ? [`remove the cause for which broker ${demoted.join(', ')} is demoted`]
      : []),
  ]
  return bad('replicas', `${why}: ${advice.join(', and ')}.`)
}

/** The replicas that should be in sync and are not. One that a reassignment is adding counts only if its broker is down, and a standby never. */
function missingReplicas(
  metadata: ClusterInfo['metadata'],
  { replicas: all, isr, addingReplicas = [] }: DescribedPartition,
): readonly number[] {
  const isUp = (id: number): boolean =>
    metadata.brokers.some((one) => one.id === id && !one.isFenced)
  const standbys = standbyIds(metadata.brokers)
  return all.filter(
    (id) =>
      !isr.includes(id) && !standbys.includes(id) && !(addingReplicas.includes(id) && isUp(id)),
  )
}

function noteReassignments(metadata: ClusterInfo['metadata']): Finding | undefined {
  const names = partitionNamesWhere(metadata, ({ isr, addingReplicas = [] }) =>
    addingReplicas.some((id) => !isr.includes(id)),
  )
  if (names.length === 0) return undefined
  return note(
    'replicas',
    `A reassignment is copying ${abbreviatedList(names)}, and all other replicas are in sync. See: sluice reassign status`,
  )
}

function noteStandbys(metadata: ClusterInfo['metadata']): Finding | undefined {
  const ids = brokersOutOfSync(metadata.topics.flatMap(({ partitions }) => partitions))
  if (ids.length === 0) return undefined
  return note('replicas', `${describeStandbys(ids)} All other replicas are in sync.`)
}

/** Finds partitions with two replicas on one host. Replicas that a reassignment is removing do not count. */
function checkColocatedReplicas(metadata: ClusterInfo['metadata']): Finding | undefined {
  const hosts = new Map(metadata.brokers.map((broker) => [broker.id, hostIdOf(broker)]))
  const names = partitionNamesWhere(metadata, ({ replicas: all, removingReplicas = [] }) => {
    const staying = all.filter((id) => !removingReplicas.includes(id))
    return new Set(staying.map((id) => hosts.get(id) ?? id)).size < staying.length
  })
  if (names.length === 0) return undefined
  const why = `Two replicas of ${abbreviatedList(names)} are on the same host and would fail together`
  return bad(
    'replicas',
    `${why}. With one host per replica available, separate them: sluice reassign apply`,
  )
}

const disks: Check = ({ metadata, directories, unresponsive, health }) => {
  if (unresponsive.length > 0) {
    const who = `Broker ${unresponsive.join(', ')} is up but does not respond to this host`
    return bad(
      'disks',
      `${who}, so the state of its disks is unknown. To diagnose the connection: sluice doctor connect`,
    )
  }
  const unhealthy = directories.filter(({ state }) => state !== 'online')
  const whose = metadata.brokers.some(({ isFenced }) => isFenced) ? ' of the running brokers' : ''
  const isAnyHung = health
    .values()
    .some(
      (report) =>
        typeof report !== 'string' && report.duties.some(({ duty }) => duty === 'disk-io'),
    )
  const claim = isAnyHung ? 'is open and has free space' : 'is writable'
  if (unhealthy.length === 0) return ok('disks', `Every log directory${whose} ${claim}.`)
  const names = unhealthy.map(
    ({ broker, path, state }) => `${path} of broker ${broker} is ${state}`,
  )
  const advice =
    'free disk space, reduce retention, or mount or repair the disk and restart its broker'
  return bad('disks', `${names.join(', ')}: ${advice}. See: sluice logdirs list`)
}

const transactions: Check = ({ hanging }) => {
  if (hanging === undefined)
    return bad('transactions', 'Could not list open transactions: see the findings above.')
  const [first] = hanging
  if (first === undefined)
    return ok('transactions', 'No transaction has been open for over a minute.')
  const why = `Transactions of ${abbreviatedList(hanging)} have been open for over a minute and block read_committed consumers`
  return bad('transactions', `${why}. To abort one: ${commandLine('transaction abort', [first])}`)
}

type DescribedPartition = MetadataResponse['topics'][number]['partitions'][number]

/** The names of the matching partitions, such as `orders-0`. */
export function partitionNamesWhere(
  { topics }: Pick<MetadataResponse, 'topics'>,
  matches: (partition: DescribedPartition, topic: string) => boolean,
): readonly string[] {
  // User topics come before internal topics.
  const ordered = [
    ...topics.filter(({ name }) => !isInternalTopic(name)),
    ...topics.filter(({ name }) => isInternalTopic(name)),
  ]
  return ordered.flatMap(({ name, partitions }) =>
    partitions
      .filter((partition) => matches(partition, name))
      .map(({ partition }) => `${name}-${partition}`),
  )
}

/** The IDs of the brokers with an out-of-sync replica of these partitions, in ascending order. */
export function brokersOutOfSync(
  partitions: readonly { readonly replicas: readonly number[]; readonly isr: readonly number[] }[],
): readonly number[] {
  const ids = partitions.flatMap(({ replicas: all, isr }) => all.filter((id) => !isr.includes(id)))
  return [...new Set(ids)].toSorted((left, right) => left - right)
}

/** Lists the first few names, followed by the number of omitted ones. */
export function abbreviatedList(names: readonly string[]): string {
  const more = names.length - namedCountMax
  const shown = names.slice(0, namedCountMax).join(', ')
  return more > 0 ? `${shown} and ${more} more` : shown
}

/** As in the alert `SluiceCertificateExpiring`. */
const warningMs = 14 * 86_400_000

/**
 * Reports certificates that expire or were rejected, and failing handshakes between nodes. Open connections keep
 * working, so nothing else shows these.
 */
function checkCertificates(
  health: HealthReports,
  ofFenced: HealthReports = new Map(),
): readonly Finding[] {
  const problems = [...health.values(), ...ofFenced.values()].flatMap((report) =>
    typeof report === 'string' ? [] : (report.handshakes?.problems ?? []),
  )
  const nodesByCause = new Map<string, readonly number[]>()
  for (const problem of problems) {
    const cause = describe(problem)
    nodesByCause.set(cause, [...new Set(nodesByCause.get(cause)).add(problem.nodeId)])
  }
  const findings = Array.from(nodesByCause, ([cause, ids]) =>
    bad('certificates', `Node ${ids.toSorted((one, other) => one - other).join(', ')} ${cause}`),
  )
  const expiry = checkExpiry(health)
  return [...findings, ...expiry.filter(({ isOk }) => !isOk || findings.length === 0)]
}

function describe({ peerId, reason }: HandshakeProblem): string {
  return peerId === undefined
    ? `rejected its changed certificate files, and still uses the previous ones. Fix the files before it restarts. ${reason}`
    : `cannot open new connections to node ${peerId}. Fix this before any node restarts. ${reason}`
}

function checkExpiry(health: HealthReports): readonly Finding[] {
  const all = [...health].flatMap(([id, report]) =>
    typeof report === 'string' || report.certificate === undefined
      ? []
      : { id, ...report.certificate },
  )
  const findings = all
    .filter(({ remainingMs }) => remainingMs < warningMs)
    .map(({ id, listener, store, remainingMs }) => {
      const when = remainingMs === 0 ? 'has expired' : `expires in ${formatDuration(remainingMs)}`
      return bad(
        'certificates',
        `A certificate in the ${store} of listener ${listener} on broker ${id} ${when}: replace the file, which needs no restart. See: sluice cert --help`,
      )
    })
  if (findings.length > 0 || all.length === 0) return findings
  const ids = all.map(({ id }) => id).join(', ')
  const leftMs = Math.min(...all.map(({ remainingMs }) => remainingMs))
  return [
    ok(
      'certificates',
      `The certificates of broker ${ids} are valid for ${formatDuration(leftMs)}.`,
    ),
  ]
}
