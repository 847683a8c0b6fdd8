/**
 * Short-lived tenants, as in the simulator's `year` scenario. Each has a user, ACLs, a quota, a topic, groups, a
 * transactional ID, a schedule and connections under a name that is never used again, so whatever a node keeps per name
 * adds up. Half of the tenants leave their groups to expire.
 */
import { type Client, SluiceError } from '../../../src/app/sdk/index.ts'
import { password } from '../../chaos/cluster/security.ts'
import { Cursor } from '../checkers/ledger.ts'
import { longStallMsMax, stallMsMax } from '../findings.ts'
import { newClient, type Soak, type Workload } from '../soak.ts'
import { LedgerTopic, readerOptions } from './ledger-topic.ts'

const configs: readonly Readonly<Record<string, string>>[] = [
  {},
  { 'remote.storage.enable': 'true' },
  { 'cleanup.policy': 'compact', 'min.compaction.lag.ms': '100000' },
  { 'sluice.iceberg.mode': 'string' },
]
const resourceTypes = ['topic', 'group', 'transactional-id'] as const
const dayMs = 86_400_000

export const tenants: Workload = async (soak) => {
  const removed = soak.findings.activity('tenants created and deleted', longStallMsMax)
  let count = 0
  soak.writer('tenants', 8000, async (random) => {
    const config = configs[count % configs.length] ?? {}
    const name = `tenant-${(count += 1)}-`
    const deletesGroups = random.chance(0.5)
    const topic = await LedgerTopic.create(
      soak,
      { topic: `${name}events`, partitionCount: 1 },
      config,
    )
    try {
      await authorize(soak, name)
      await using client = newClient(soak.cluster, name)
      await use(soak, client, { name, topic })
      if ('sluice.iceberg.mode' in config)
        await soak.retry(`the table of ${name} is flushed`, async () =>
          client.admin.tables.flush(topic.handle),
        )
    } finally {
      await remove(soak, { name, topic, deletesGroups })
    }
    removed()
  })
  return Promise.resolve()
}

interface Tenant {
  readonly name: string
  readonly topic: LedgerTopic
}

async function authorize(soak: Soak, name: string): Promise<void> {
  const { admin } = soak.operator
  const acl = {
    principal: `User:${name}`,
    operation: 'all',
    patternType: 'prefixed',
    name,
  } as const
  await soak.retry(`${name} is authorized`, async () => {
    await admin.users.set(name, password)
    await admin.acls.add(resourceTypes.map((resourceType) => ({ ...acl, resourceType })))
    await admin.quotas.set({ user: name }, { producer_byte_rate: 1_000_000 })
    await soak.untilPropagated()
  })
}

async function use(soak: Soak, client: Client, { name, topic }: Tenant): Promise<void> {
  const { handle, ledger } = topic
  await soak.retry(
    `${name} is denied the quorum's status`,
    async () => {
      await client.admin.describeQuorum()
      soak.findings.violate('security', `${name} described the quorum without an ACL`)
    },
    'CLUSTER_AUTHORIZATION_FAILED',
  )
  const producer = client.producer({ transactionalId: `${name}writer` })
  await soak.retry(`${name} commits a transaction`, async () => topic.transact(producer, 'commit'))
  await soak.retry(`${name} creates a schedule`, async () =>
    client.admin.schedules.upsert(handle, name, { everyMs: dayMs, key: name, value: name }),
  )
  const cursor = new Cursor(`the group of ${name}`, ledger, { mayRedeliver: true })
  await soak.until(`${name} consumes its records`, async () => {
    await using consumer = client.consumer({ ...readerOptions, group: `${name}readers` })
    const signal = AbortSignal.timeout(stallMsMax)
    for await (const record of consumer.subscribe(handle, { signal })) {
      cursor.see(record)
      record.done()
      if (cursor.pendingSinceMs() === undefined) break
    }
    return true
  })
  await soak.until(`${name} runs a job`, async () => {
    const done = new AbortController()
    const signal = AbortSignal.any([done.signal, AbortSignal.timeout(stallMsMax)])
    const handler = (): void => {
      done.abort()
    }
    await client.queue(handle, { group: `${name}workers` }).run(handler, { signal })
    return done.signal.aborted || undefined
  })
}

async function remove(
  soak: Soak,
  { name, topic: { handle }, deletesGroups }: Tenant & { readonly deletesGroups: boolean },
): Promise<void> {
  const { admin } = soak.operator
  const step = async (call: () => Promise<unknown>, doneCode?: string): Promise<void> =>
    soak.retry(`${name} is removed`, call, doneCode)
  await step(async () => admin.schedules.remove(handle, name))
  // A share group never expires.
  for (const group of deletesGroups ? ['workers', 'readers'] : ['workers'])
    await step(async () => admin.groups.delete(name + group), 'GROUP_ID_NOT_FOUND')
  const { id, config } = await soak.until(`${handle.name} is described`, async () =>
    admin.describeTopic(handle),
  )
  await step(async () => admin.deleteTopic(handle), 'UNKNOWN_TOPIC_OR_PARTITION')
  await step(async () => admin.quotas.set({ user: name }, { producer_byte_rate: undefined }))
  await step(async () => admin.acls.remove({ principal: `User:${name}` }))
  await step(async () => admin.users.remove(name), 'RESOURCE_NOT_FOUND')
  await soak.until(`${name} can no longer authenticate`, async () => {
    await using client = newClient(soak.cluster, name)
    const failure = await client.admin.describeFeatures().catch((cause: unknown) => cause)
    const isRejected =
      failure instanceof SluiceError && failure.code === 'SASL_AUTHENTICATION_FAILED'
    return isRejected || undefined
  })
  if (!('sluice.iceberg.mode' in config)) return
  await soak.until(`the table of ${name} is deleted`, async () => {
    await soak.untilPropagated()
    if ((await admin.tables.list()).every(({ topicId }) => topicId !== id)) return true
    await admin.tables.delete(`${handle.name}@${id}`)
    return undefined
  })
}
