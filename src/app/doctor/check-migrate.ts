/** `sluice doctor migrate`: which settings, sizes and features of a source would not work here, or would not come along. */
import { extensionsLevel } from '../../core/metadata/features.ts'
import { someOf } from '../../core/mirror/names.ts'
import { type SourcePartition } from '../../engine/mirror/source-cluster.ts'
import { type Survey } from '../../engine/mirror/survey.ts'
import { bad, type Finding, ok } from './finding.ts'

type Configs = Readonly<Record<string, string | undefined>>

export interface SourceFacts {
  readonly surveyed: Survey
  readonly partitions: readonly SourcePartition[]
  readonly brokerCount: number
  /** Why some of its brokers gave no answer. */
  readonly unreached: readonly string[]
  /** The size of one replica of each partition; undefined when the source does not tell. */
  readonly bytes: number | undefined
  readonly topicConfigs: ReadonlyMap<string, Configs>
  readonly brokerConfigs: Configs
  readonly groups: readonly { readonly groupId: string; readonly protocolType: string }[]
  readonly leftOutAclCount: number
  /** A sentence about the source's quotas, unless it is known to have none. */
  readonly quotaProblems: readonly string[]
}

export interface TargetFacts {
  readonly clusterId: string
  /** This cluster's `metadata.version`. */
  readonly level: number
  readonly hasAuthorizer: boolean
  readonly brokerCount: number
  readonly freeBytes: number
  readonly topics: readonly string[]
  /** The source of each topic that is a copy. */
  readonly copies: ReadonlyMap<string, string>
  readonly users: readonly string[]
}

/** A copy that is behind by more than a compacted topic's `delete.retention.ms` misses deletions. */
const tombstoneMsMin = 3_600_000

/** Settings of brokers that name code of their own, or features that Sluice lacks, with the values that do no harm. */
const brokerFeatures: Readonly<Record<string, RegExp>> = {
  'authorizer.class.name': /^$|StandardAuthorizer$|\.(Simple)?AclAuthorizer$/,
  'principal.builder.class': /^$|\.DefaultKafkaPrincipalBuilder$/,
  'create.topic.policy.class.name': /^$/,
  'alter.config.policy.class.name': /^$/,
  'client.quota.callback.class': /^$/,
  'replica.selector.class': /^$/,
  'sasl.kerberos.service.name': /^$/,
}

export function checkMigrate(source: SourceFacts, target: TargetFacts): readonly Finding[] {
  if (source.surveyed.sourceId === target.clusterId)
    return [
      bad(
        'source',
        'The source is this cluster itself: --from names the other one, --bootstrap this one.',
      ),
    ]
  return [
    ...checkSource(source, target),
    ...checkTopics(source, target),
    checkRoom(source, target),
    ...checkPeople(source, target),
    ...checkFeatures(source),
    ok(
      'clients',
      'Kafka tells nobody which versions its clients have: try each program against a copy before the switch.',
    ),
  ]
}

function checkSource(
  { surveyed, partitions, brokerCount, unreached }: SourceFacts,
  { level }: TargetFacts,
): readonly Finding[] {
  const sizes = `${surveyed.topics.length} topics with ${partitions.length} partitions on ${brokerCount} brokers`
  const hasIds = partitions.every(({ topicId }) => topicId !== undefined)
  return [
    partitions.length === 0
      ? bad('source', 'The source shows no topic that matches.')
      : ok('source', `The source has ${sizes} to copy.`),
    ...unreached.map((why) =>
      bad(
        'source',
        `A broker of the source cannot be asked from here: ${why}. Look at advertised.listeners there.`,
      ),
    ),
    ...(hasIds
      ? []
      : [
          bad(
            'ids',
            'The source is older than Kafka 2.8, and its topics have no ids: make none of them again during the copy, which might not notice.',
          ),
        ]),
    ...(level >= extensionsLevel
      ? []
      : [
          bad(
            'level',
            `A mirror needs metadata.version ${extensionsLevel}: sluice features upgrade`,
          ),
        ]),
  ]
}

function checkTopics(
  { surveyed, topicConfigs }: SourceFacts,
  target: TargetFacts,
): readonly Finding[] {
  const where = (
    check: string,
    holds: (configs: Configs, name: string) => boolean,
    what: string,
  ): readonly Finding[] => {
    const names = [...topicConfigs]
      .filter(([name, configs]) => holds(configs, name))
      .map(([name]) => name)
    return names.length === 0 ? [] : [bad(check, `${someOf(names.toSorted())}: ${what}`)]
  }
  const findings = [
    ...surveyed.problems.map((problem) => bad('settings', problem)),
    ...where(
      'names',
      (_, name) => target.topics.includes(name) && target.copies.get(name) !== surveyed.sourceId,
      'the name is taken here. Delete what is here, or leave it out by --except.',
    ),
    ...where(
      'format',
      (configs) => /^0\.(8|9|10)/.test(configs['message.format.version'] ?? ''),
      'records in the formats before Kafka 0.11 cannot be copied. MirrorMaker 2 takes them.',
    ),
    ...where(
      'tiered',
      (configs) => configs['remote.storage.enable'] === 'true',
      'old records are in an object store. They are copied to the disks here, and need more room than is counted.',
    ),
    ...where(
      'tombstones',
      (configs) =>
        configs['cleanup.policy']?.includes('compact') === true &&
        Number(configs['delete.retention.ms']) < tombstoneMsMin,
      'a copy that is further behind than delete.retention.ms may miss deletions and markers, and stops. Raise it at the source while the copy runs.',
    ),
  ]
  return findings.length > 0
    ? findings
    : [ok('settings', 'Names and settings of all topics work here.')]
}

function checkRoom(
  { bytes, partitions }: SourceFacts,
  { brokerCount, freeBytes }: TargetFacts,
): Finding {
  const replicaCount = Math.min(3, brokerCount)
  const most = partitions.reduce((max, one) => Math.max(max, one.replicaCount), 0)
  if (bytes === undefined)
    return bad(
      'room',
      'The source does not tell its sizes: the login needs the right Describe on the cluster.',
    )
  const sizes = `${gigabytes(bytes * replicaCount)} with ${replicaCount} replicas, and the brokers here have room for ${gigabytes(freeBytes)}`
  if (bytes * replicaCount > freeBytes)
    return bad('room', `The topics take ${sizes}: add disks, or copy fewer.`)
  if (most > brokerCount)
    return bad(
      'room',
      `Partitions have up to ${most} replicas at the source, and ${brokerCount} brokers run here: add brokers first.`,
    )
  return ok('room', `The topics take ${sizes}.`)
}

function checkFeatures({ brokerConfigs }: SourceFacts): readonly Finding[] {
  if (Object.keys(brokerConfigs).length === 0)
    return [
      bad(
        'feature',
        'The source does not tell the settings of its brokers, so plug-ins are not checked: the login needs the right DescribeConfigs on the cluster.',
      ),
    ]
  return Object.entries(brokerFeatures).flatMap(([key, harmless]) => {
    const value = brokerConfigs[key] ?? ''
    return harmless.test(value)
      ? []
      : bad(
          'feature',
          `The source's brokers have ${key}=${value}, and Sluice has no such thing: see to it that nobody depends on it.`,
        )
  })
}

function checkPeople(
  source: SourceFacts,
  { hasAuthorizer, users }: TargetFacts,
): readonly Finding[] {
  const { surveyed, groups, leftOutAclCount, quotaProblems } = source
  const shared = groups
    .filter(({ protocolType }) => protocolType === 'share')
    .map(({ groupId }) => groupId)
  const aclCount = surveyed.rights?.acls.length ?? 0
  const strangers = surveyed.logins?.users.filter((name) => !users.includes(name)) ?? []
  const when = (holds: boolean, check: string, message: string): readonly Finding[] =>
    holds ? [bad(check, message)] : []
  return [
    ok('groups', `The offsets of ${groups.length - shared.length} groups come along.`),
    ...when(
      shared.length > 0,
      'share-groups',
      `The positions of share groups do not come along: let ${someOf(shared)} finish before the switch.`,
    ),
    ...(aclCount > 0 && hasAuthorizer
      ? [ok('acls', `${aclCount} access entries come along.`)]
      : []),
    ...when(
      aclCount > 0 && !hasAuthorizer,
      'acls',
      `The source has ${aclCount} access entries for these topics, and everybody may do everything here: set authorizer.class.name on every node.`,
    ),
    ...when(
      leftOutAclCount > 0,
      'acls',
      `${leftOutAclCount} access entries are about the cluster itself, or about things that Sluice lacks, and stay behind: add those that you need by hand.`,
    ),
    ...when(
      strangers.length > 0,
      'users',
      `Kafka tells no passwords. Users who need one here: ${someOf(strangers, 20)}.`,
    ),
    ...quotaProblems.map((problem) => bad('quotas', problem)),
  ]
}

function gigabytes(bytes: number): string {
  return `${(bytes / 1e9).toFixed(1)} GB`
}
