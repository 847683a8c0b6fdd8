/** Tests which changes of `sluice apply` are marked as deleting records, and what a scope leaves alone. */
import { expect, test } from 'vitest'
import {
  type PlanEntry,
  planEntriesOf,
  retentionCutsOf,
} from '../../../../src/app/apply/plan-entries.ts'
import { planChanges, type State } from '../../../../src/app/apply/plan.ts'
import { Scope } from '../../../../src/app/apply/scope.ts'
import { parseSpec } from '../../../../src/app/apply/spec.ts'
import { settings } from '../../../../src/config/settings.ts'
import { seriesKey } from '../../../../src/features/tiered-storage/core/settings/backup-settings.ts'

const staticValues = Object.fromEntries(
  Object.entries(settings).map(([key, setting]) => [key, String(setting.default)]),
)

/** The plan that prunes a cluster with the contents of `before` to those of `after`. */
async function plan(before: string, after: string, scope?: Scope): Promise<readonly PlanEntry[]> {
  const { configs, users, acls } = await parseSpec(before)
  const state = {
    topics: configs
      .filter(({ resource }) => resource.type === 'topic')
      .map(({ resource: { name } }) => ({ name, id: name, partitionCount: 1 })),
    configs,
    users,
    acls: acls.map(({ acl }) => acl),
    groups: [],
    reservedPrincipals: [],
    staticValues,
  } as unknown as State
  const changes = planChanges(await parseSpec(after), state, true, scope)
  return planEntriesOf(changes, state, retentionCutsOf(changes, state))
}

/** Keys that start with `log.` or `backup.` are set on the cluster, or with `1/` on broker 1, and others on a topic. */
function fileOf(pairs: string): string {
  const all = pairs.split(' ').filter((pair) => pair !== '')
  const valuesOf = (pattern: RegExp): object =>
    Object.fromEntries(
      all.filter((pair) => pattern.test(pair)).map((pair) => pair.replace('1/', '').split('=')),
    ) as object
  return JSON.stringify({
    cluster: valuesOf(/^(log|backup)\./),
    brokers: { 1: valuesOf(/^1\//) },
    topics: { t: { config: valuesOf(/^(?!log\.|backup\.|1\/)/) } },
  })
}

test.each([
  ['', 'retention.ms=7', 'retention.ms'],
  ['', 'retention.ms=-1', ''],
  ['retention.ms=7', 'retention.ms=8', ''],
  ['retention.ms=-1', 'retention.ms=9000000000', 'retention.ms'],
  ['retention.ms=-1', '', 'retention.ms'],
  ['retention.ms=7', '', ''],
  ['', 'retention.bytes=1000000000', 'retention.bytes'],
  ['cleanup.policy=compact', 'cleanup.policy=compact retention.ms=7', ''],
  ['cleanup.policy=compact', 'cleanup.policy=delete retention.ms=7', 'cleanup.policy retention.ms'],
  ['cleanup.policy=compact', '', 'cleanup.policy'],
  ['', 'cleanup.policy=compact', 'cleanup.policy'],
  ['cleanup.policy=compact,delete', 'cleanup.policy=delete,compact', ''],
  ['cleanup.policy=compact,delete', 'cleanup.policy=compact', ''],
  ['cleanup.policy=', 'cleanup.policy=delete', 'cleanup.policy'],
  ['', 'cleanup.policy=', ''],
  ['cleanup.policy=compact', 'cleanup.policy=compact delete.retention.ms=1', 'delete.retention.ms'],
  [
    'cleanup.policy=compact min.compaction.lag.ms=9',
    'cleanup.policy=compact',
    'min.compaction.lag.ms',
  ],
  ['remote.storage.enable=true', 'remote.storage.enable=false', 'remote.storage.enable'],
  ['', 'remote.storage.enable=true', ''],
  ['', 'log.retention.ms=7', 'log.retention.ms'],
  ['', 'log.cleanup.policy=compact', 'log.cleanup.policy'],
  ['', 'log.retention.ms=7 retention.ms=-1', ''],
  ['log.retention.ms=-1', '', 'log.retention.ms'],
  ['retention.ms=-1', 'log.retention.ms=-1', ''],
  ['', '1/log.retention.ms=7', 'log.retention.ms'],
  ['1/log.retention.ms=7 retention.ms=9', '1/log.retention.ms=7', 'retention.ms'],
  ['', 'backup.retention.ms=1', ''],
  [`${seriesKey}=AAAAAAAAAAAAAAAAAAAAAA`, 'backup.retention.ms=1', 'backup.retention.ms'],
  ['cleanup.policy=compact retention.ms=-1', 'cleanup.policy=delete retention.ms=-1', ''],
  ['', 'segment.ms=1000', ''],
  ['', 'sluice.iceberg.retention.ms=7', 'sluice.iceberg.retention.ms'],
  ['sluice.iceberg.retention.ms=8', 'sluice.iceberg.retention.ms=7', 'sluice.iceberg.retention.ms'],
  ['sluice.iceberg.retention.ms=7', '', ''],
  ['sluice.iceberg.mode=string', '', ''],
])('from %j to %j, records are deleted by %j', async (before, after, keys) => {
  const entries = await plan(fileOf(before), fileOf(after))
  expect(entries).not.toEqual([])
  const marked = entries.filter(({ deletesRecords }) => deletesRecords)
  expect(marked.map(({ key }) => key).join(' ')).toBe(keys)
  expect(entries.filter(({ text }) => text.endsWith('(deletes records)'))).toEqual(marked)
})

const resourcesOf = (name: string): string => `
topics: { ${name}: {} }
groups: { ${name}: { share.auto.offset.reset: earliest } }
users: { ${name}: {} }
quotas: [{ user: ${name}, producer_byte_rate: 1 }, { clientId: ${name}, producer_byte_rate: 1 }]
acls: [{ principal: "User:shop-a", operations: [read], topic: ${name} }]`

const shared = [
  'cluster: { num.partitions: 2 }',
  'brokers: { 1: { log.retention.ms: 1 } }',
  'quotas: [{ ip: 10.0.0.1, connection_creation_rate: 1 }]',
  'acls: [{ principal: "User:shop-a", operations: [alter], cluster: true }]',
  'acls: [{ principal: "User:shop-a", operations: [read], topic: s, prefixed: true }]',
  'topics: { other: {} }',
  'users: { other: {} }',
]

test('a scope prunes only its prefix, and keeps a dead-letter topic of another team', async () => {
  const ofOthers =
    'topics: { shop-dead: {} }\ngroups: { g: { errors.deadletterqueue.topic.name: shop-dead } }'
  const before = [resourcesOf('shop-a'), resourcesOf('bank-a'), ofOthers, ...shared].join('\n---\n')
  const empty = 'brokers: {}\ntopics: {}\ngroups: {}\nusers: {}\nquotas: []\nacls: []'
  const entries = await plan(before, empty, new Scope(['shop-']))
  expect(entries.map(({ type, resource, acl }) => `${type} ${(resource ?? acl)?.name}`)).toEqual(
    ['config', 'config', 'config', 'topic', 'user', 'acl'].map((type) => `${type} shop-a`),
  )
})

test.each(shared)('a scope rejects %s', async (text) => {
  await expect(plan('topics: {}', text, new Scope(['shop-*', '1']))).rejects.toThrow(
    'outside --scope',
  )
})

test.each(['', '*', 'a,b', 'a*b'])('%j is not a scope', (prefix) => {
  expect(() => new Scope([prefix])).toThrow('--scope takes')
})
