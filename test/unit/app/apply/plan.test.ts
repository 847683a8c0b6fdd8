/** Tests the file format and the plan of `sluice apply`. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { exportState } from '../../../../src/app/apply/export.ts'
import { lockoutsOf, planChanges, type State } from '../../../../src/app/apply/plan.ts'
import { parseSpec } from '../../../../src/app/apply/spec.ts'
import {
  retryTopicConfigs,
  settledTopicConfigs,
  tasksTopicConfigs,
} from '../../../../src/cluster/ownership/core/names.ts'

function stateOf(names: readonly string[], more: object = {}): State {
  const topics = names.map((name) => ({ name, id: name, partitionCount: 1, replicationFactor: 1 }))
  return {
    topics,
    configs: [],
    users: [],
    acls: [],
    reservedPrincipals: [],
    ...more,
  } as unknown as State
}

test('the plan from one export to another is their difference, without feature-owned topics', async () => {
  const names = fc.subarray(['a', 'no', '007', 'null', 'b.c', 'product-changelog', 'a.retry'])
  const compacted = { 'cleanup.policy': 'compact' }
  const ownedConfigs = {
    _schemas: {},
    'q.g.retry': { ...retryTopicConfigs, 'retention.ms': '-1', 'retention.bytes': '-1' },
    'x-tasks': tasksTopicConfigs,
    'x-counts-changelog': compacted,
    'x-join-answers': {},
    'x-join-subscriptions': {},
    'q.dead.settled': settledTopicConfigs,
  }
  const owned = Object.keys(ownedConfigs)
  const configs = Object.entries(ownedConfigs).map(([name, values]) => ({
    resource: { type: 'topic', name },
    values,
  }))
  await fc.assert(
    fc.property(names, names, fc.boolean(), async (from, to, prunes) => {
      const spec = await parseSpec(JSON.stringify(exportState(stateOf(to))))
      const changes = planChanges(spec, stateOf([...from, ...owned], { configs }), prunes)
      expect(changes.map(({ text }) => /^. topic [^ :]+/.exec(text.join())?.[0])).toEqual([
        ...to
          .filter((name) => !from.includes(name))
          .toSorted()
          .map((name) => `+ topic ${name}`),
        ...from.filter((name) => prunes && !to.includes(name)).map((name) => `- topic ${name}`),
      ])
      expect(planChanges(spec, stateOf(to), true)).toEqual([])
    }),
  )
})

test.each([
  ['topics:\r\n  a: {}\r\n  a: {}', 'Line 3: duplicate'],
  ['topics:', 'Line 1: topics has no value'],
  ['topics:\n  a: { config: { retention.ms: 010 } }', 'Line 2: 010 could be octal'],
  ['topics:\n  a: { config: { preallocate: no } }', 'Line 2: preallocate must be true or false'],
  ['topics: &a\n  a: *a', 'Line 2: this alias'],
  ['users:\n  ann: { password: secret }', 'Line 2: a password must be a reference'],
  [`topics: ${'['.repeat(20)}${']'.repeat(20)}`, 'nested'],
])('%j is rejected with its line', async (text, message) => {
  await expect(parseSpec(text)).rejects.toThrow(message)
})

test('pruning the ACL of the caller is reported as a lockout', async () => {
  const acls = (
    await parseSpec('acls: [{ principal: "User:ann", operations: [alter], cluster: true }]')
  ).acls.map(({ acl }) => acl)
  const state = stateOf([], { acls, caller: { principal: 'User:ann', host: '' } })
  expect(lockoutsOf(planChanges(await parseSpec('acls: []'), state, true), state, 'ann')).toEqual([
    'You (User:ann) lose alter, describe on cluster kafka-cluster.',
  ])
})
