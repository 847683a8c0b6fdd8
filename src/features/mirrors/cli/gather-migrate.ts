/** Collects the input of `check-migrate.ts` from the source and target clusters. It modifies neither. */
import { type SourceAccess } from '../../../protocol/core/api/mirror-state.ts'
import { type MirrorSelection } from '../core/names.ts'
import { planAcls } from '../core/acls.ts'
import { describeLogDirsApi } from '../../../protocol/kafka/core/schemas/topics.ts'
import { kafkaConnector } from '../host/source-connection.ts'
import { systemClock } from '../../../host/system/system-clock.ts'
import { systemPasswords } from '../../../host/system/security/system-passwords.ts'
import { systemSecrets } from '../host/system-secrets.ts'
import { type Admin } from '../../../client/admin/admin.ts'
import { SluiceError } from '../../../client/errors.ts'
import { partitionName, SourceCluster, type SourceMetadata } from '../broker/source-cluster.ts'
import { orFault, type SourceLink } from '../broker/source-link.ts'
import {
  describeConfigs,
  listGroups,
  describeQuotas,
  describeAcls,
  scanSource,
} from '../broker/source-scan.ts'
import { TransportFault } from '../../../ports/fault.ts'
import { type SourceInfo, type TargetInfo } from './check-migrate.ts'

/** Returns the source's state, or the fault that prevented the query. */
export async function gatherSource(
  access: SourceAccess,
  chosen: MirrorSelection,
  allowsPlaintext = false,
): Promise<SourceInfo | TransportFault> {
  const clock = systemClock()
  const kafka = kafkaConnector(clock, allowsPlaintext ? undefined : '--allow-plaintext-credentials')
  // The command runs with its user's own permissions, so references need no allowlist here.
  const secrets = systemSecrets({
    'mirror.secrets.allowed.paths': ['/'],
    'mirror.secrets.allowlist.pattern': '.*',
  })
  const source = new SourceCluster({ clock, kafka, passwords: systemPasswords, secrets }, access)
  try {
    return await orFault(inspectSource(source, chosen))
  } finally {
    source.close()
  }
}

export async function gatherTarget(admin: Admin): Promise<TargetInfo> {
  const { clusterId, brokers, topics } = await admin.describeCluster({ topics: 'all' })
  const live = brokers.filter(({ isFenced }) => !isFenced)
  const directories = await Promise.all(
    live.map(async ({ id }) => admin.describeLogDirs(id, { topics: [] })),
  )
  // Directories on one disk report the same free space, so count each disk once.
  const freeByDisk = directories.flatMap((all) => [
    ...new Map(
      all.map(({ disk }) => [
        disk?.totalBytes,
        disk === undefined ? 0 : disk.freeBytes - disk.reserveBytes,
      ]),
    ).values(),
  ])
  const mirrors = await admin.mirrors.list().catch(() => [])
  const hasAuthorizer = await admin.acls.list({ name: '' }).then(
    () => true,
    (cause: unknown) => !(cause instanceof SluiceError && cause.code === 'SECURITY_DISABLED'),
  )
  return {
    clusterId,
    hasAuthorizer,
    brokerCount: live.length,
    freeBytes: freeByDisk.reduce((sum, bytes) => sum + Math.max(0, bytes), 0),
    topics: topics.map(({ name }) => name),
    mirrorTopics: new Map(
      mirrors.flatMap(({ sourceId, topics: all }) =>
        all.map(({ name }) => [name, sourceId] as const),
      ),
    ),
    users: (await admin.users.list()).map(({ name }) => name),
  }
}

async function inspectSource(source: SourceCluster, chosen: MirrorSelection): Promise<SourceInfo> {
  const layout = await source.fetchMetadata()
  const names = [...layout.topics.keys()].filter(chosen.topics)
  const scan = await scanSource(layout, chosen, true)
  const responses = await Promise.all(
    [...layout.brokers].map(async ([id, address]) =>
      orFault(inspectBroker(source.link(address), id, layout)),
    ),
  )
  const brokers = responses.flatMap((response) =>
    response instanceof TransportFault ? [] : response,
  )
  const sizes = new Map(brokers.flatMap((broker) => broker.sizes ?? []))
  const partitions = names.flatMap((name) => layout.topics.get(name)?.partitions ?? [])
  const acls = await describeAcls(layout.link)
  const described = await describeConfigs(layout.link, 'topic', names)
  return {
    scan,
    partitions,
    brokerCount: layout.brokers.size,
    brokerErrors: responses.flatMap((response) =>
      response instanceof TransportFault ? response.message : [],
    ),
    bytes: brokers.every((broker) => broker.sizes !== undefined)
      ? partitions.reduce((sum, partition) => sum + (sizes.get(partitionName(partition)) ?? 0), 0)
      : undefined,
    topicConfigs: new Map(
      described.map(({ resourceName, configs }) => [resourceName, valuesOf(configs)]),
    ),
    brokerConfigs: brokers[0]?.configs ?? {},
    groups: brokers.flatMap(({ groups }) => groups),
    leftOutAclCount:
      typeof acls === 'string'
        ? 0
        : planAcls(acls, { topics: names, groups: chosen.groups }).skippedCount,
    quotaProblems: (await describeQuotas(layout.link)).problems,
  }
}

async function inspectBroker(link: SourceLink, id: number, layout: SourceMetadata) {
  const groups = await listGroups(link)
  const [own] = await describeConfigs(link, 'broker', [String(id)])
  const { errorCode, results } = await link.request(
    describeLogDirsApi,
    { topics: null },
    { min: 1, max: 4 },
  )
  const sizes = results
    .flatMap(({ topics }) => topics)
    .flatMap(({ name: topic, partitions }) =>
      partitions
        .filter(
          ({ partitionIndex }) =>
            layout.topics.get(topic)?.partitions[partitionIndex]?.leaderId === id,
        )
        .map(
          ({ partitionIndex: partition, partitionSize }) =>
            [partitionName({ topic, partition }), partitionSize] as const,
        ),
    )
  const hasSizes = errorCode === 0 && results.length > 0
  return { groups, configs: valuesOf(own?.configs ?? []), sizes: hasSizes ? sizes : undefined }
}

function valuesOf(
  configs: readonly { readonly name: string; readonly value: string | null }[],
): Readonly<Record<string, string>> {
  return Object.fromEntries(configs.map(({ name, value }) => [name, value ?? '']))
}
