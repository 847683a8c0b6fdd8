/** `sluice backup …`: what an object store has of topics, and bringing it back into a cluster. The store is read from this machine. */
import { type Command } from 'commander'
import { restoreKey } from '../../core/config/remote-settings.ts'
import { bytesOf, endOf } from '../../core/tiered/manifest.ts'
import { openObjectStore, storeAddressOf } from '../../edge/object-store/open-store.ts'
import { systemClock } from '../../edge/system/system-clock.ts'
import {
  Backups,
  type Damage,
  type FoundBackups,
  type TopicBackup,
} from '../../engine/backup/backups.ts'
import {
  describeDamage,
  type RestoredTopic,
  type RestoreOptions,
  restoreTopic,
} from '../../engine/backup/restore.ts'
import { restoreSchemas } from '../../engine/backup/restore-schemas.ts'
import { SluiceError } from '../../engine/client/errors.ts'
import { ObjectStoreFault } from '../../engine/ports/object-store.ts'
import { Bucket } from '../../engine/tiered/bucket.ts'
import { pairOf, readConfig } from '../config/read-config.ts'
import { roughBytes, roughTime } from '../doctor/roughly.ts'
import { withClient } from './connect.ts'
import { CommandError, describeFailure } from './failure.ts'
import { collect, Shell, wholeNumber } from './shell.ts'

interface StoreOptions {
  readonly store?: string
  readonly endpoint?: string
  readonly region?: string
  readonly nodeConfig?: string
  readonly cluster?: string
}

interface RestoreFlags extends StoreOptions {
  readonly all?: boolean
  readonly as?: string
  readonly replicationFactor?: string
  readonly config?: readonly string[]
  readonly setAside?: boolean
  readonly skipDamaged?: boolean
  readonly schemas?: boolean
}

const defaultTimeoutMs = 60_000

const help = `
Topics with remote.storage.enable=true are in the store. The login is found as Amazon's tools find it, such as
AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. A restore that was ended goes on when it is run again.

Examples:
  sluice backup list --store s3://records/main
  sluice backup restore --store s3://records/main --all
  sluice backup restore orders --store file:///var/lib/sluice-store --as orders-again --config retention.ms=-1`

export function addCommand(program: Command): void {
  const backup = program
    .command('backup')
    .description('Topics in an object store.')
    .addHelpText('after', help)
  withStore(backup.command('list'))
    .description('topics in the store, and how old their newest records are; needs no cluster')
    .action(list)
  withStore(backup.command('restore [topics...]'))
    .description('make topics again, by name or id, with offsets, settings, groups and schemas')
    .option('--all', 'every topic that was not deleted, and that the cluster lacks')
    .option('--as <name>', 'another name for the one topic')
    .option(
      '--replication-factor <n>',
      'default: as it was, or the number of machines if they are fewer',
    )
    .option(
      '--config <key=value>',
      'a setting that is to be other than it was (repeatable)',
      collect,
    )
    .option('--set-aside', 'as it was before a leader that lacked records took over')
    .option(
      '--skip-damaged',
      'go on without objects that are damaged or gone, and name their offsets',
    )
    .option('--no-schemas', 'leave the schema registry as it is')
    .action(restore)
}

function withStore(command: Command): Command {
  return command
    .option(
      '--store <url>',
      's3://BUCKET/PREFIX or file:///FOLDER (env SLUICE_REMOTE_LOG_STORAGE_URL)',
    )
    .option(
      '--endpoint <url>',
      'of a store that is not Amazon’s (env SLUICE_REMOTE_LOG_STORAGE_ENDPOINT)',
    )
    .option('--region <name>', 'of the bucket (env AWS_REGION)')
    .option('--node-config <file>', 'take these three from the file of a node')
    .option('--cluster <id>', 'only the topics of this cluster')
}

async function list(options: StoreOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { topics, unreadable } = await find(shell, options)
  const rows = topics.map(summaryOf)
  const ago = (atMs: number | null): string =>
    atMs === null ? 'none' : `${roughTime(Math.max(0, Date.now() - atMs))} ago`
  await shell.answerTable(rows, {
    head: [
      'TOPIC',
      'ID',
      'CLUSTER',
      'PARTITIONS',
      'OFFSETS',
      'SIZE',
      'NEWEST COPY',
      'NEWEST RECORD',
      'REMARK',
    ],
    rows: rows.map((row) => [
      ...[row.name, row.id, row.clusterId, String(row.partitions.length)],
      String(row.partitions.reduce((sum, { start, end }) => sum + end - start, 0)),
      roughBytes(row.bytes),
      ago(row.copiedAtMs),
      newestRecordsIn(row),
      [
        ...(row.deletedAtMs === null ? [] : [`deleted ${ago(row.deletedAtMs)}`]),
        ...(lackingIn(row) === '' ? [] : [`no copy of ${lackingIn(row)}`]),
        ...(row.hasSetAside ? ['more with --set-aside'] : []),
        ...(restoreKey in row.config ? ['being restored'] : []),
      ].join(', '),
    ]),
  })
  const problems = [
    ...(unreadable.length > 0 ? [unreadableSentence(unreadable)] : []),
    ...topics.flatMap(({ facts, damaged }) => damaged.map((one) => lossSentence(facts.name, one))),
  ]
  if (problems.length > 0) throw new CommandError('FAILED', problems.join('\n'))
  if (rows.length === 0)
    shell.note(
      'No topic is there. Is the address that of the nodes, prefix included, and has a topic remote.storage.enable=true?',
    )
}

interface BackupSummary {
  readonly name: string
  readonly id: string
  readonly clusterId: string
  readonly config: Readonly<Record<string, string>>
  readonly bytes: number
  /** The last upload of any partition. It is recent, too, while uploads are hours behind. */
  readonly copiedAtMs: number | null
  /** The greatest timestamp of a record in the store. */
  readonly newestRecordAtMs: number | null
  readonly deletedAtMs: number | null
  readonly hasSetAside: boolean
  /** Partitions that have no manifest: their leaders never reached the store, or it has lost or damaged them. */
  readonly partitionsWithoutCopy: readonly number[]
  readonly partitions: readonly {
    readonly start: number
    readonly end: number
    readonly copiedAtMs: number | null
    readonly newestRecordAtMs: number | null
  }[]
}

function summaryOf({
  facts,
  topicId,
  clusterId,
  manifests,
  deletedAtMs,
}: TopicBackup): BackupSummary {
  const all = [...manifests.values()]
  const indexes = Array.from({ length: facts.partitionCount }, (_, partition) => partition)
  const timesOf = (some: typeof all): Pick<BackupSummary, 'copiedAtMs' | 'newestRecordAtMs'> => ({
    copiedAtMs: latestOf(some.map(({ copiedAtMs }) => copiedAtMs)),
    newestRecordAtMs: latestOf(
      some.flatMap(({ objects }) => objects.map(({ maxTimestampMs }) => maxTimestampMs)),
    ),
  })
  return {
    name: facts.name,
    id: topicId,
    clusterId,
    config: facts.configs,
    bytes: bytesOf(all.flatMap(({ objects }) => objects)),
    ...timesOf(all),
    deletedAtMs: deletedAtMs ?? null,
    hasSetAside: all.some(({ setAside }) => setAside.length > 0),
    partitionsWithoutCopy: indexes.filter((partition) => !manifests.has(partition)),
    partitions: indexes.map((partition) => {
      const manifest = manifests.get(partition)
      if (manifest === undefined) return { start: 0, end: 0, ...timesOf([]) }
      return { start: manifest.start, end: endOf(manifest), ...timesOf([manifest]) }
    }),
  }
}

/** Null when there is no time; -1 stands for none. */
function latestOf(timesMs: readonly number[]): number | null {
  const atMs = timesMs.reduce((latest, one) => Math.max(latest, one), -1)
  return atMs < 0 ? null : atMs
}

/** Such as `5 s to 3 hours ago`: one partition that is up to date must not hide another that is behind. */
function newestRecordsIn({ partitions }: BackupSummary): string {
  const nowMs = Date.now()
  const ages = partitions
    .flatMap(({ newestRecordAtMs }) => newestRecordAtMs ?? [])
    .toSorted((one, other) => other - one)
    .map((atMs) => roughTime(Math.max(0, nowMs - atMs)))
  return ages.length === 0 ? 'none' : `${[...new Set([ages[0], ages.at(-1)])].join(' to ')} ago`
}

/** Such as `partitions 1, 4`; empty when the store has all. */
function lackingIn({ partitionsWithoutCopy: lacking }: BackupSummary): string {
  return lacking.length === 0
    ? ''
    : `partition${lacking.length === 1 ? '' : 's'} ${lacking.join(', ')}`
}

async function restore(
  names: readonly string[],
  flags: RestoreFlags,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const options = restoreOptionsOf(names, flags, shell)
  const { backups, ...found } = await find(shell, flags)
  const restored: RestoredTopic[] = []
  const problems: string[] = []
  await withClient(shell, async (client) => {
    const liveIds = new Set<string>((await client.admin.listTopics()).flatMap(({ id }) => id ?? []))
    const wanted = choose(found, { names, liveIds })
    if (flags.setAside === true) checkSetAside(shell, wanted)
    const clusterIds = flags.schemas === false ? [] : wanted.map(({ clusterId }) => clusterId)
    for (const clusterId of new Set(clusterIds))
      await bringSchemas(shell, client, { backups, clusterId })
    for (const chosen of wanted) {
      const backup = flags.setAside === true ? await backups.setAside(chosen) : chosen
      const told = { ...options, ...reporting(shell, backup, flags) }
      try {
        restored.push(await restoreTopic(client, { backups, backup }, told))
        remarkOnCopy(shell, backup, found)
        remarkOnRetention(
          shell,
          backup,
          await client.admin.describeConfig({
            type: 'topic',
            name: options.name ?? backup.facts.name,
          }),
        )
      } catch (cause) {
        if (cause instanceof ObjectStoreFault && cause.code === 'damaged')
          problems.push(unfinishedSentence(options.name ?? backup.facts.name, cause))
        else if (flags.all === true && describeFailure(cause).code === 'TOPIC_ALREADY_EXISTS')
          shell.note(`Topic ${backup.facts.name} exists, and is left as it is.`)
        else throw cause
      } finally {
        shell.endProgress()
      }
    }
  })
  if (restored.length > 0 || problems.length === 0)
    shell.answer(restored, restored.map(sentenceOn).join('\n'))
  if (flags.all === true && found.unreadable.length > 0)
    problems.push(unreadableSentence(found.unreadable))
  if (problems.length > 0) throw new CommandError('FAILED', problems.join('\n'))
}

/** Shows the progress, and each loss at once: a restore that is ended and run again does not meet it a second time. */
function reporting(
  shell: Shell,
  backup: TopicBackup,
  { skipDamaged = false }: RestoreFlags,
): Pick<RestoreOptions, 'onCopied' | 'onSkipped'> {
  const { name } = backup.facts
  const total = roughBytes(summaryOf(backup).bytes)
  let bytes = 0
  const onSkipped = (damage: Damage): void => {
    shell.endProgress()
    shell.note(lossSentence(name, damage))
  }
  return {
    onCopied: (more) => {
      shell.progress(`${name}: ${roughBytes((bytes += more))} of ${total}`)
    },
    ...(skipDamaged && { onSkipped }),
  }
}

function lossSentence(name: string, damage: Damage): string {
  return `The backup of ${name} has lost ${describeDamage(damage)}.`
}

function unfinishedSentence(name: string, { message }: ObjectStoreFault): string {
  return [
    `Topic ${name} is restored only in part, and takes no new records yet. Its backup has lost`,
    ...message.split('\n').map((line) => `  ${line}`),
    'Put these objects back and run the command again, or add --skip-damaged to go on without them.',
  ].join('\n')
}

/** The schemas come before the records: no reader may meet an id that the registry lacks, or has for another schema. */
async function bringSchemas(
  shell: Shell,
  ...call: Parameters<typeof restoreSchemas>
): Promise<void> {
  const whose = `The schemas of cluster ${call[1].clusterId}`
  try {
    const restored = await restoreSchemas(...call)
    if (restored === undefined) return
    const versions = restored.versionCount === 1 ? '1 version' : `${restored.versionCount} versions`
    shell.note(
      [
        `${whose} are restored with their ids: ${versions}. The registry is on.`,
        ...restored.findings,
      ].join('\n'),
    )
  } catch (cause) {
    if (!(cause instanceof SluiceError || cause instanceof ObjectStoreFault)) throw cause
    const advice =
      'No topic was restored. For topics whose records have no schemas, add --no-schemas.'
    throw new CommandError(
      'FAILED',
      `${whose} cannot be restored: ${cause.message.replace(/\.$/, '')}. ${advice}`,
    )
  }
}

function restoreOptionsOf(
  names: readonly string[],
  flags: RestoreFlags,
  shell: Shell,
): RestoreOptions {
  if (names.length > 0 === (flags.all === true))
    throw new CommandError('USAGE', 'Name the topics to restore, or say --all.')
  if (flags.as !== undefined && names.length !== 1)
    throw new CommandError('USAGE', '--as needs exactly one topic.')
  const factor = flags.replicationFactor
  return {
    ...(flags.as !== undefined && { name: flags.as }),
    ...(factor !== undefined && {
      replicationFactor: wholeNumber(factor, { what: '--replication-factor', min: 1, max: 32_767 }),
    }),
    config: Object.fromEntries((flags.config ?? []).map(pairOf)),
    timeoutMs: shell.options.timeoutMs ?? defaultTimeoutMs,
  }
}

/**
 * One backup for each name; for all that were not deleted, when no name is given. The cluster's own topics count only when nothing else has their
 * name: a restored topic is soon in the store itself. Where that leaves a choice, the user makes it.
 */
function choose(
  { topics, unreadable }: FoundBackups,
  { names, liveIds }: { readonly names: readonly string[]; readonly liveIds: ReadonlySet<string> },
): readonly TopicBackup[] {
  const isForeign = ({ topicId, facts }: TopicBackup): boolean =>
    !liveIds.has(topicId) && !(restoreKey in facts.configs)
  const among =
    names.length > 0
      ? topics
      : topics.filter((one) => isForeign(one) && one.deletedAtMs === undefined)
  if (among.length === 0 && names.length === 0)
    throw new CommandError(
      'FAILED',
      'The store has no topic that was not deleted and that this cluster lacks.',
    )
  const wanted = names.length > 0 ? names : among.map(({ facts }) => facts.name)
  return [...new Set(wanted)].map((name) => {
    const named = among.filter(({ facts, topicId }) => facts.name === name || topicId === name)
    const [first, ...others] = named.some(isForeign) ? named.filter(isForeign) : named
    if (first === undefined) {
      const more = unreadable.length > 0 ? ` ${unreadableSentence(unreadable)}` : ''
      throw new CommandError('FAILED', `The store has no topic ${name}.${more}`)
    }
    if (others.length === 0) return first
    const ids = [first, ...others].map(
      ({ topicId, clusterId }) => `${topicId} of cluster ${clusterId}`,
    )
    const message = `The store has ${ids.length} topics ${name}: ${ids.join(', ')}. Name one by its id, or give --cluster.`
    throw new CommandError('USAGE', message)
  })
}

/** Refuses `--set-aside` when it means nothing for any of the topics, and else names those for which it does not. */
function checkSetAside(shell: Shell, wanted: readonly TopicBackup[]): void {
  const plain = wanted.filter((backup) => !summaryOf(backup).hasSetAside)
  if (plain.length === 0) return
  const nothing = `Nothing of ${plain.map(({ facts }) => facts.name).join(', ')} is set aside`
  if (plain.length === wanted.length)
    throw new CommandError(
      'FAILED',
      `${nothing}: leave --set-aside out to restore the newest copy.`,
    )
  shell.note(`${nothing}, so the newest copy is restored.`)
}

/** Says so when the copy lacks partitions, or is one of several with its name. */
function remarkOnCopy(shell: Shell, backup: TopicBackup, { topics }: FoundBackups): void {
  const { facts, topicId, deletedAtMs } = backup
  const lacking = lackingIn(summaryOf(backup))
  if (lacking !== '')
    shell.note(`The store has no copy of ${lacking} of ${facts.name}: restored empty.`)
  if (topics.filter((other) => other.facts.name === facts.name).length === 1) return
  const which = deletedAtMs === undefined ? topicId : `${topicId}, which was deleted`
  shell.note(
    `The store has several topics ${facts.name}, and this was ${which}. Name another by its id.`,
  )
}

/** Records keep their times, so retention may take at once what was just brought back. */
function remarkOnRetention(
  shell: Shell,
  { facts, manifests }: TopicBackup,
  config: readonly { readonly key: string; readonly value: string }[],
): void {
  const valueOf = (key: string): string => config.find((entry) => entry.key === key)?.value ?? ''
  const retentionMs = Number(valueOf('retention.ms'))
  const objects = [...manifests.values()].flatMap((manifest) => manifest.objects)
  const isExpired = (atMs: number): boolean => atMs >= 0 && Date.now() - atMs > retentionMs
  const bytes = bytesOf(objects.filter(({ maxTimestampMs }) => isExpired(maxTimestampMs)))
  if (retentionMs < 0 || bytes === 0 || !valueOf('cleanup.policy').includes('delete')) return
  shell.note(
    `${roughBytes(bytes)} of ${facts.name} are older than its retention.ms, so the cluster deletes them. To keep them, restore it with --config retention.ms=-1.`,
  )
}

function sentenceOn(restored: RestoredTopic): string {
  const { name, partitions, groups, groupsLeftOut, settingsLeftOut, skipped } = restored
  const count = partitions.reduce((sum, { start, end }) => sum + end - start, 0)
  const lostCount = skipped.reduce(
    (sum, { offsets }) => sum + (offsets ? offsets.to - offsets.from : 0),
    0,
  )
  const lost = lostCount === 0 ? '' : ` ${lostCount} of these offsets have lost their records.`
  const where = partitions.length === 1 ? '1 partition' : `${partitions.length} partitions`
  const positions = groups.length === 0 ? '' : `, and the positions of ${groups.join(', ')}`
  const leftOut = groupsLeftOut.map(
    ({ group, reason }) => ` Group ${group} keeps its own positions: ${reason}.`,
  )
  if (settingsLeftOut.length > 0)
    leftOut.push(
      ` Settings that name brokers of the old cluster are left out: ${settingsLeftOut.join(', ')}.`,
    )
  return `Topic ${name} restored: ${count} offsets in ${where}${positions}.${lost}${leftOut.join('')}`
}

function unreadableSentence(reasons: readonly string[]): string {
  const what = reasons.length === 1 ? 'One topic' : `${reasons.length} topics`
  return `${what} in the store cannot be read: ${reasons.join('; ')}.`
}

async function find(
  shell: Shell,
  options: StoreOptions,
): Promise<FoundBackups & { readonly backups: Backups }> {
  const ofNode = storeAddressOf((await readConfig({ file: options.nodeConfig })).settings)
  const { store: url = ofNode.url, endpoint = ofNode.endpoint, region = ofNode.region } = options
  if (url === '')
    throw new CommandError(
      'USAGE',
      'Say where the store is: --store s3://BUCKET/PREFIX, or --node-config FILE.',
    )
  const store = await openObjectStore({ url, endpoint, region }).catch((cause: unknown) => {
    throw cause instanceof ObjectStoreFault ? new CommandError('USAGE', cause.message) : cause
  })
  const clock = systemClock()
  const timeoutMs = shell.options.timeoutMs ?? defaultTimeoutMs
  const backups = new Backups(new Bucket({ store, clock, timeoutMs, signal: shell.signal }), clock)
  const { topics, unreadable } = await backups.list()
  const { cluster } = options
  const chosen = topics.filter(({ clusterId }) => cluster === undefined || clusterId === cluster)
  return { backups, topics: chosen, unreadable }
}
