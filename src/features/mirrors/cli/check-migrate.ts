/**
 * The checks of `sluice doctor migrate`: which settings, sizes and features of a source cluster would not work in
 * Sluice, or would not be migrated.
 */
import { summarizeNames } from '../../../base/counted.ts'
import { type SourcePartition } from '../broker/source-cluster.ts'
import { type SourceScan } from '../broker/source-scan.ts'
import { bad, type Finding, ok } from '../../../app/doctor/finding.ts'

type Configs = Readonly<Record<string, string | undefined>>

export interface SourceInfo {
  readonly scan: SourceScan
  readonly partitions: readonly SourcePartition[]
  readonly brokerCount: number
  /** The errors of the source brokers that did not respond. */
  readonly brokerErrors: readonly string[]
  /** The total size of one replica of each partition. Undefined if the source does not report sizes. */
  readonly bytes: number | undefined
  readonly topicConfigs: ReadonlyMap<string, Configs>
  readonly brokerConfigs: Configs
  readonly groups: readonly { readonly groupId: string; readonly protocolType: string }[]
  readonly leftOutAclCount: number
  /** A warning about the source's quotas, unless it is known to have none. */
  readonly quotaProblems: readonly string[]
}

export interface TargetInfo {
  readonly clusterId: string
  readonly hasAuthorizer: boolean
  readonly brokerCount: number
  readonly freeBytes: number
  readonly topics: readonly string[]
  /** The source cluster ID of each mirror topic. */
  readonly mirrorTopics: ReadonlyMap<string, string>
  readonly users: readonly string[]
}

/** A shorter `delete.retention.ms` is flagged, because a mirror that lags by more than that misses tombstones. */
const tombstoneMsMin = 3_600_000

/** Broker settings for plugins and for features that Sluice lacks, each with the pattern of its harmless values. */
const brokerFeatures: Readonly<Record<string, RegExp>> = {
  'authorizer.class.name': /^$|StandardAuthorizer$|\.(Simple)?AclAuthorizer$/,
  'principal.builder.class': /^$|\.DefaultKafkaPrincipalBuilder$/,
  'create.topic.policy.class.name': /^$/,
  'alter.config.policy.class.name': /^$/,
  'client.quota.callback.class': /^$/,
  'replica.selector.class': /^$|^org\.apache\.kafka\.common\.replica\.RackAwareReplicaSelector$/,
  'sasl.kerberos.service.name': /^$/,
}

export function checkMigrate(source: SourceInfo, target: TargetInfo): readonly Finding[] {
  if (source.scan.sourceId === target.clusterId)
    return [
      bad(
        'source',
        'The source and the target are the same cluster. Pass the source in --from and the target in --bootstrap.',
      ),
    ]
  return [
    ...checkSource(source),
    ...checkTopics(source, target),
    checkCapacity(source, target),
    ...checkGroupsAndSecurity(source, target),
    ...checkFeatures(source),
    ok(
      'clients',
      'Kafka does not report client versions: test each application against a mirror topic before the cutover.',
    ),
  ]
}

function checkSource({
  scan,
  partitions,
  brokerCount,
  brokerErrors,
}: SourceInfo): readonly Finding[] {
  const sizes = `${scan.topics.length} topics with ${partitions.length} partitions on ${brokerCount} brokers`
  const hasIds = partitions.every(({ topicId }) => topicId !== undefined)
  return [
    partitions.length === 0
      ? bad('source', 'The source has no matching topics.')
      : ok('source', `The source has ${sizes} to mirror.`),
    ...brokerErrors.map((why) =>
      bad(
        'source',
        `A source broker is unreachable from this host: ${why}. Check advertised.listeners on the source.`,
      ),
    ),
    ...(hasIds
      ? []
      : [
          bad(
            'ids',
            'The source is older than Kafka 2.8, and its topics have no IDs. Do not recreate a topic while it is mirrored: the mirror might not detect it.',
          ),
        ]),
  ]
}

function checkTopics({ scan, topicConfigs }: SourceInfo, target: TargetInfo): readonly Finding[] {
  const where = (
    check: string,
    holds: (configs: Configs, name: string) => boolean,
    what: string,
  ): readonly Finding[] => {
    const names = [...topicConfigs]
      .filter(([name, configs]) => holds(configs, name))
      .map(([name]) => name)
    return names.length === 0 ? [] : [bad(check, `${summarizeNames(names.toSorted())}: ${what}`)]
  }
  const findings = [
    ...scan.problems.map((problem) => bad('settings', problem)),
    ...where(
      'names',
      (_, name) => target.topics.includes(name) && target.mirrorTopics.get(name) !== scan.sourceId,
      'the topic already exists in this cluster. Delete it here, or exclude it with --except.',
    ),
    ...where(
      'format',
      (configs) => /^0\.(8|9|10)/.test(configs['message.format.version'] ?? ''),
      'message formats older than Kafka 0.11 cannot be mirrored. Use MirrorMaker 2 instead.',
    ),
    ...where(
      'tiered',
      (configs) => configs['remote.storage.enable'] === 'true',
      'tiered storage is enabled. Remote data is copied to local disks and is not included in the size estimate.',
    ),
    ...where(
      'tombstones',
      (configs) =>
        configs['cleanup.policy']?.includes('compact') === true &&
        Number(configs['delete.retention.ms']) < tombstoneMsMin,
      'a mirror that lags by more than delete.retention.ms may miss tombstones and transaction markers, and stops. Increase it on the source while mirroring.',
    ),
  ]
  return findings.length > 0
    ? findings
    : [ok('settings', 'All topic names and settings are compatible.')]
}

function checkCapacity(
  { bytes, partitions }: SourceInfo,
  { brokerCount, freeBytes }: TargetInfo,
): Finding {
  const replicaCount = Math.min(3, brokerCount)
  const most = partitions.reduce((max, one) => Math.max(max, one.replicaCount), 0)
  if (bytes === undefined)
    return bad(
      'room',
      'The source does not report partition sizes: the source user needs the Describe permission on the cluster.',
    )
  const sizes = `${gigabytes(bytes * replicaCount)} with ${replicaCount} replicas, and this cluster has ${gigabytes(freeBytes)} free`
  if (bytes * replicaCount > freeBytes)
    return bad('room', `The topics need ${sizes}: add disks, or mirror fewer topics.`)
  if (most > brokerCount)
    return bad(
      'room',
      `Partitions have up to ${most} replicas on the source, but this cluster has ${brokerCount} brokers: add brokers first.`,
    )
  return ok('room', `The topics need ${sizes}.`)
}

function checkFeatures({ brokerConfigs }: SourceInfo): readonly Finding[] {
  if (Object.keys(brokerConfigs).length === 0)
    return [
      bad(
        'feature',
        'The source does not report its broker configuration, so plugins are not checked: the source user needs the DescribeConfigs permission on the cluster.',
      ),
    ]
  return Object.entries(brokerFeatures).flatMap(([key, harmless]) => {
    const value = brokerConfigs[key] ?? ''
    return harmless.test(value)
      ? []
      : bad(
          'feature',
          `The source's brokers have ${key}=${value}, which Sluice does not support: make sure that no client depends on it.`,
        )
  })
}

function checkGroupsAndSecurity(
  source: SourceInfo,
  { hasAuthorizer, users }: TargetInfo,
): readonly Finding[] {
  const { scan, groups, leftOutAclCount, quotaProblems } = source
  const shared = groups
    .filter(({ protocolType }) => protocolType === 'share')
    .map(({ groupId }) => groupId)
  const aclCount = scan.rights?.acls.length ?? 0
  const missingUsers = scan.logins?.users.filter((name) => !users.includes(name)) ?? []
  const when = (holds: boolean, check: string, message: string): readonly Finding[] =>
    holds ? [bad(check, message)] : []
  return [
    ok('groups', `The offsets of ${groups.length - shared.length} groups will be migrated.`),
    ...when(
      shared.length > 0,
      'share-groups',
      `Share group offsets are not migrated: let ${summarizeNames(shared)} finish before the cutover.`,
    ),
    ...(aclCount > 0 && hasAuthorizer ? [ok('acls', `${aclCount} ACLs will be migrated.`)] : []),
    ...when(
      aclCount > 0 && !hasAuthorizer,
      'acls',
      `The source has ${aclCount} ACLs for these topics, but authorization is disabled in this cluster: set authorizer.class.name on every node.`,
    ),
    ...when(
      leftOutAclCount > 0,
      'acls',
      `${leftOutAclCount} ACLs apply to the cluster resource or to unsupported features and are not migrated: add the ones you need manually.`,
    ),
    ...when(
      missingUsers.length > 0,
      'users',
      `Kafka does not export passwords. Set a password in this cluster for: ${summarizeNames(missingUsers, 20)}.`,
    ),
    ...quotaProblems.map((problem) => bad('quotas', problem)),
  ]
}

function gigabytes(bytes: number): string {
  return `${(bytes / 1e9).toFixed(1)} GB`
}
