/** Watches restore points appear and expire, and ends a run by restoring the cluster and comparing it with the source. */
import { createHash } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type Client } from '../../../src/app/sdk/index.ts'
import { type RestorePointView } from '../../../src/features/tiered-storage/endpoints.ts'
import { type ProcessCluster } from '../../chaos/cluster/process-cluster.ts'
import { type ClusterContents, compareContents } from '../checkers/cluster-contents.ts'
import { longStallMsMax } from '../findings.ts'
import { backupKey } from '../settings.ts'
import { newClient, type Soak, type Workload } from '../soak.ts'
import { readerOptions } from './ledger-topic.ts'

const dayMs = 86_400_000
/** A restore notes where its records came from, and fits the replication to its one node. */
const adaptedConfigs: ReadonlySet<string> = new Set([
  'sluice.record.origins',
  'min.insync.replicas',
])

export const backups: Workload = async (soak) => {
  const taken = soak.findings.activity('complete restore points taken', longStallMsMax)
  const expired = soak.findings.activity('restore points expired', longStallMsMax)
  let known: ReadonlySet<string> = new Set()
  // `sluice backup status` fails while the store has no restore point.
  const hasPoint = async (): Promise<boolean> =>
    [...(await soak.store.sizes()).keys()].some((key) => key.endsWith('.point'))
  soak.writer('backup check', Math.max(5000, soak.scaled(20_000)), async () => {
    if (known.size === 0 && !(await hasPoint())) return
    const ids = new Set((await completePoints(soak)).map(({ id }) => id))
    taken([...ids].filter((id) => !known.has(id)).length)
    expired([...known].filter((id) => !ids.has(id)).length)
    known = ids
  })
  return Promise.resolve()
}

async function completePoints(soak: Soak): Promise<readonly RestorePointView[]> {
  const output = await soak.command(['backup', 'status', ...soak.store.options, '--all', '--json'])
  return (JSON.parse(output) as readonly RestorePointView[]).filter(({ isPartial }) => !isPartial)
}

/** The workloads must have stopped. Kills the source, and restores it into the empty cluster that `openTarget` starts. */
export async function restoreAndCompare(
  soak: Soak,
  { openTarget, directory }: { openTarget: () => Promise<ProcessCluster>; directory: string },
): Promise<void> {
  const { cluster, findings, store } = soak
  const compared = findings.activity('records and facts compared after the restore', Infinity)
  await freezeSource(soak)
  const frozenAtMs = Date.now()
  await soak.retry('restore points are frequent', async () =>
    soak.operator.admin.alterConfig(
      { type: 'cluster', name: '' },
      { 'backup.interval.ms': '2000' },
    ),
  )
  await soak.until('a restore point has everything', async () =>
    (await completePoints(soak)).find(({ atMs }) => atMs > frozenAtMs),
  )
  const source = await contentsOf(soak, cluster)
  await Promise.all(cluster.nodes.map(async ({ id }) => cluster.kill(id)))

  const keyFile = join(directory, 'backup.key')
  await writeFile(keyFile, backupKey)
  const options = [...store.options, '--key-file', keyFile]
  const [point] = await completePoints(soak)
  const target = await openTarget()
  await soak.command(['backup', 'verify', ...options])
  await soak.command(
    ['backup', 'restore', '--whole-cluster', '--point', point?.id ?? '', ...options],
    target,
  )
  compareContents(source, await contentsOf(soak, target), findings.violate)
  compared(source.size)
}

/** Stops schedules and retention, and leaves unfinished work that the restore must keep. */
async function freezeSource(soak: Soak): Promise<void> {
  const { admin } = soak.operator
  await soak.retry('schedules and retention are stopped', async () => {
    for (const { topic, name } of await admin.schedules.list())
      await admin.schedules.pause(topic, name)
    for (const { name } of await admin.listTopics())
      await admin.alterConfig({ type: 'topic', name }, { 'retention.ms': '-1' })
    await soak.untilPropagated()
  })
  await soak.until('no job is scheduled', async () => {
    const counts = await admin.scheduled.counts()
    return counts.every(({ waitingCount }) => waitingCount === 0) || undefined
  })
  await using producer = soak.worker.producer()
  await soak.retry('every topic has an unprocessed record', async () => {
    const names = (await admin.listTopics()).map(({ name }) => name)
    const record = { key: 'last', value: 'last' }
    await Promise.all(names.map(async (name) => producer.send(name, record)))
    if (names.includes('jobs')) await producer.send('jobs', { ...record, delayMs: dayMs })
  })
}

async function contentsOf(soak: Soak, cluster: ProcessCluster): Promise<ClusterContents> {
  return soak.until('the contents of the cluster are read', async () => {
    await using operator = newClient(cluster, 'admin')
    // Reading as this user shows that its password and its ACLs work.
    await using worker = newClient(cluster, 'worker')
    const { admin } = operator
    const facts = new Map<string, string>()
    for (const { name } of await admin.listTopics()) {
      const { config, partitions } = await admin.describeTopic(name)
      const policy = config['cleanup.policy'] ?? 'delete'
      facts.set(`topic ${name}`, `${partitions.length} partitions, ${policy}`)
      for (const [key, value] of Object.entries(config))
        if (!adaptedConfigs.has(key)) facts.set(`${key} of ${name}`, value)
      await addRecords(worker, { name, isCompacted: policy.includes('compact') }, facts)
    }
    for (const group of soak.groups)
      for (const { topic, partition, committed, lag } of (await admin.groups.describe(group))
        .partitions)
        // A group without lag resumes after the control batch that a restore appends.
        facts.set(`${group} in ${topic}-${partition}`, lag === 0 ? 'at the end' : `at ${committed}`)
    for (const { name } of await admin.users.list()) facts.set(`user ${name}`, 'present')
    for (const acl of await admin.acls.list()) facts.set(`ACL ${JSON.stringify(acl)}`, 'present')
    for (const { topic, name } of await admin.schedules.list())
      facts.set(`schedule ${name} of ${topic}`, 'present')
    for (const { topic, waitingCount } of await admin.scheduled.counts())
      if (waitingCount > 0) facts.set(`scheduled records of ${topic}`, String(waitingCount))
    return facts
  })
}

/** Of a compacted topic, only the last value of each key counts, because the two clusters compact independently. */
async function addRecords(
  client: Client,
  { name, isCompacted }: { readonly name: string; readonly isCompacted: boolean },
  facts: Map<string, string>,
): Promise<void> {
  await using consumer = client.consumer(readerOptions)
  for await (const record of consumer.subscribe(name, { until: 'end' })) {
    const { partition, offset, timestampMs, key, value, headers } = record
    const keyText = Buffer.from(key ?? []).toString('hex')
    const fact = `${name}-${partition}${isCompacted ? ` key ${keyText}` : `@${offset}`}`
    const hash = createHash('sha1').update(JSON.stringify([keyText, headers]))
    if (value === undefined && isCompacted) facts.delete(fact)
    else facts.set(fact, `${offset}/${timestampMs}/${hash.update(value ?? '').digest('base64')}`)
  }
}
