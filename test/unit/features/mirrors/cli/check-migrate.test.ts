/** Tests the checks that `sluice doctor` runs before a migration from Kafka. Each case fails at most one check. */
import { expect, test } from 'vitest'
import {
  checkMigrate,
  type SourceInfo,
  type TargetInfo,
} from '../../../../../src/features/mirrors/cli/check-migrate.ts'

const partition = {
  topic: 'orders',
  topicId: 'id',
  partition: 0,
  leaderId: 1,
  leaderEpoch: 0,
  replicaCount: 3,
}
const scan = {
  sourceId: 'kafka',
  topics: [],
  problems: [],
  leftOut: { differences: [], problems: [] },
}
const source: SourceInfo = {
  scan,
  partitions: [partition],
  brokerCount: 3,
  brokerErrors: [],
  bytes: 1e9,
  topicConfigs: new Map([
    ['orders', { 'cleanup.policy': 'compact', 'delete.retention.ms': '86400000' }],
  ]),
  brokerConfigs: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  },
  groups: [{ groupId: 'billing', protocolType: 'consumer' }],
  leftOutAclCount: 0,
  quotaProblems: [],
}
const target: TargetInfo = {
  clusterId: 'sluice',
  hasAuthorizer: false,
  brokerCount: 3,
  freeBytes: 4e9,
  topics: [],
  mirrorTopics: new Map(),
  users: ['ann'],
}
const entry = {
  resourceType: 'topic',
  patternType: 'literal',
  name: 'orders',
  principal: 'User:ann',
  host: '*',
  operation: 'read',
  permission: 'allow',
} as const

function configs(values: Readonly<Record<string, string>>): Partial<SourceInfo> {
  return { topicConfigs: new Map([['orders', values]]) }
}

const cases: readonly (readonly [string, Partial<SourceInfo>, Partial<TargetInfo>])[] = [
  ['', {}, {}],
  ['', {}, { topics: ['orders'], mirrorTopics: new Map([['orders', 'kafka']]) }],
  ['names', {}, { topics: ['orders'] }],
  ['source', { brokerErrors: ['kafka-2:9092 has no address'] }, {}],
  ['ids', { partitions: [{ ...partition, topicId: undefined }] }, {}],
  ['room', { bytes: 2e9 }, {}],
  ['room', {}, { brokerCount: 1 }],
  ['format', configs({ 'message.format.version': '0.10.2-IV0' }), {}],
  ['tiered', configs({ 'remote.storage.enable': 'true' }), {}],
  ['tombstones', configs({ 'cleanup.policy': 'compact', 'delete.retention.ms': '100' }), {}],
  ['feature', { brokerConfigs: { 'authorizer.class.name': 'org.example.Ranger' } }, {}],
  ['feature', { brokerConfigs: {} }, {}],
  ['share-groups', { groups: [{ groupId: 'jobs', protocolType: 'share' }] }, {}],
  ['acls', { scan: { ...scan, rights: { acls: [entry] } } }, {}],
  ['users', { scan: { ...scan, logins: { users: ['ann', 'bob'] } } }, {}],
  ['quotas', { quotaProblems: ['Quotas are not copied: 2, the first of user ann.'] }, {}],
]

test.each(cases)('exactly the check “%s” fails', (check, sourceChanges, targetChanges) => {
  const findings = checkMigrate({ ...source, ...sourceChanges }, { ...target, ...targetChanges })
  expect(findings.flatMap((one) => (one.isOk ? [] : one.check)).join()).toBe(check)
})
