/** Settings of the metadata quorum, the metadata log, and the controller’s broker sessions and leader balancing. */
import { boolean, int, list, number, text } from '../define.ts'
import { formats } from '../formats.ts'

const mib = 1024 * 1024
const hour = 3_600_000
const day = 86_400_000

export const quorumSettings = {
  'controller.quorum.bootstrap.servers': list(
    'static',
    ['127.0.0.1:7093'],
    'Controller addresses, as host:port, used to discover the metadata quorum.',
    { format: formats.hostPort },
  ),
  'metadata.log.dir': text(
    'static',
    '',
    'Directory of the metadata log. Defaults to a directory named metadata beside the first of log.dirs.',
  ),
  'metadata.log.max.record.bytes.between.snapshots': int(
    'static',
    20 * mib,
    'Bytes appended to the metadata log before a node writes a new snapshot.',
    { min: 1 },
  ),
  'metadata.log.max.snapshot.interval.ms': int(
    'static',
    hour,
    'Maximum time between a metadata change and the next snapshot, in ms. 0 disables the limit.',
  ),
  'metadata.max.retention.bytes': int(
    'static',
    100 * mib,
    'Size of the metadata log, in bytes, above which the records before the second newest snapshot are deleted. -1 disables the limit.',
    { min: 0, also: -1 },
  ),
  'metadata.max.retention.ms': int(
    'static',
    7 * day,
    'Age, in ms, after which metadata records before the second newest snapshot are deleted. -1 disables the limit.',
    { min: 0, also: -1 },
  ),
  'controller.quorum.fetch.timeout.ms': int(
    'static',
    1000,
    'Time without a response from the quorum leader before a follower starts an election, in ms. For 20 such timeouts after an election, it grows in proportion to the partition count above 25,000, to at most four times this value.',
    { min: 50 },
  ),
  'controller.quorum.election.timeout.ms': int(
    'static',
    500,
    'Time that a candidate waits for votes before it retries, in ms. Each node adds random jitter of up to the same amount.',
    { min: 20 },
  ),
  'controller.quorum.request.timeout.ms': int(
    'static',
    1000,
    'Timeout of one request between quorum members, in ms.',
    { min: 20 },
  ),
  'controller.quorum.fetch.max.wait.ms': int(
    'static',
    500,
    'Maximum time that the quorum leader holds a fetch while it has no new records, in ms.',
    { min: 5 },
  ),
  'controller.quorum.restart.wait.ms': int(
    'static',
    20_000,
    'How long a bare majority of voters waits for one more before it elects a leader, if one of them has just restarted, in ms. The wait protects committed metadata if that voter was restored from an older copy of its disk. -1 waits indefinitely.',
    { min: -1 },
  ),
  'controller.crash.evidence.enable': boolean(
    'static',
    true,
    'Whether the controller fences a broker before its session expires when its heartbeats stop and its port refuses connections. This shortens failover after a crash.',
  ),
  'broker.session.timeout.ms': int(
    'static',
    9000,
    'Time without a heartbeat after which the controller fences a broker, in ms.',
    { min: 100 },
  ),
  'broker.heartbeat.interval.ms': int(
    'static',
    2000,
    'Maximum time that the controller holds a broker heartbeat before it responds, in ms. The open request shows that the broker is alive.',
    { min: 10 },
  ),
  'broker.reachability.check.enable': boolean(
    'static',
    true,
    'Whether a restarted broker gets its leaderships back, and reports ready, only after the other brokers have reached it at its advertised address.',
  ),
  'broker.demotion.enable': boolean(
    'dynamic',
    true,
    'Whether the controller demotes a broker whose disk, process or network is much slower than those of its peers, or whose disk is full. Turning it off also ends such demotions.',
  ),
  'broker.demotion.latency.ms': int(
    'dynamic',
    50,
    'Disk latency or process stall below which a broker is never demoted, in ms.',
    { min: 5, max: hour },
  ),
  'broker.demotion.round.trip.ms': int(
    'dynamic',
    180,
    'Round-trip time to the other brokers below which a broker is never demoted, in ms.',
    { min: 5, max: hour },
  ),
  'broker.demotion.recovery.ms': int(
    'dynamic',
    10_000,
    'Time for which a demoted broker must be healthy before it returns, in ms. It triples for a flapping broker, and doubles with each demotion within an hour of the last, up to 64 times this value.',
    { min: 1000, max: hour },
  ),
  'controlled.shutdown.timeout.ms': int(
    'static',
    10_000,
    'Maximum time that a stopping broker waits to transfer its leaderships, in ms.',
  ),
  'shutdown.close.timeout.ms': int(
    'static',
    15_000,
    'Time beyond controlled.shutdown.timeout.ms after which a stopping node exits without closing its remaining directories, in ms.',
    { min: 1000, max: hour },
  ),
  'auto.leader.rebalance.enable': boolean(
    'dynamic',
    true,
    'Whether leadership moves back to preferred replicas automatically.',
  ),
  'leader.imbalance.check.interval.ms': int(
    'static',
    1000,
    'Interval between checks for partitions that are not led by their preferred replica, in ms.',
    { min: 50 },
  ),
  'leader.imbalance.delay.ms': int(
    'static',
    2000,
    'Time for which a broker must have been unfenced before leadership moves back to it, in ms. Where a restart changes its address, set this to the time for which clients cache DNS.',
    { max: hour },
  ),
  'leader.imbalance.per.broker.percentage': number(
    'static',
    0,
    'Percentage of a broker’s preferred partitions that other brokers may lead before leadership is moved back.',
    { min: 0, max: 100 },
  ),
} as const
