/** Tests ACL evaluation by example and against a naive model of Kafka's rules. */
import { expect, test } from 'vitest'
import { seededRandom } from '../../../../../src/base/random.ts'
import {
  type Acl,
  type RequestOperation,
  operationNames,
  type Resource,
} from '../../../../../src/protocol/core/security/acl.ts'
import {
  AclIndex,
  type Caller,
  type AclDecision,
} from '../../../../../src/protocol/core/security/acl-index.ts'

const allowed: Acl = {
  resourceType: 'topic',
  patternType: 'literal',
  name: 'orders',
  principal: 'User:ann',
  host: '*',
  operation: 'read',
  permission: 'allow',
}
const ann = { principal: 'User:ann', host: '10.0.0.1' }
const bob = { principal: 'User:bob', host: '10.0.0.1' }
const orders: Resource = { type: 'topic', name: 'orders' }

function decide(
  acls: readonly Acl[],
  operation: RequestOperation,
  caller: Caller = ann,
): AclDecision {
  return new AclIndex(acls).decide(caller, operation, orders)
}

test('Read, Write, Delete and Alter imply Describe', () => {
  expect(decide([allowed], 'describe')).toBe('allowed')
  expect(decide([allowed], 'write')).toBe('denied')
  expect(decide([{ ...allowed, operation: 'alter-configs' }], 'describe-configs')).toBe('allowed')
  expect(decide([{ ...allowed, operation: 'alter-configs' }], 'describe')).toBe('denied')
  expect(decide([{ ...allowed, operation: 'all' }], 'delete')).toBe('allowed')
})

test('a deny ACL overrides an allow ACL, but denies only its own operation', () => {
  const denied: Acl = { ...allowed, principal: 'User:*', permission: 'deny' }
  expect(decide([allowed, denied], 'read')).toBe('denied')
  expect(decide([{ ...allowed, operation: 'all' }, denied], 'describe')).toBe('allowed')
})

test('a resource with an ACL for another principal is denied by default', () => {
  expect(decide([], 'read')).toBe('none')
  expect(decide([allowed], 'read', bob)).toBe('denied')
  expect(decide([{ ...allowed, name: 'other' }], 'read', bob)).toBe('none')
})

test('an operation is allowed on some topic unless deny ACLs cover every allowed topic', () => {
  const write: Acl = { ...allowed, operation: 'write' }
  const some = (...acls: readonly Acl[]): boolean =>
    new AclIndex(acls).allowsAny(ann, 'write', 'topic')
  const denied: Acl = { ...write, permission: 'deny' }
  expect(some(write)).toBe(true)
  expect(some(allowed)).toBe(false)
  expect(some(write, denied)).toBe(false)
  expect(some(write, { ...denied, name: 'other' })).toBe(true)
  expect(some(write, { ...denied, name: 'or', patternType: 'prefixed' })).toBe(false)
  expect(some({ ...write, name: 'o', patternType: 'prefixed' }, denied)).toBe(true)
  expect(some({ ...write, name: '*' }, { ...denied, name: '*' })).toBe(false)
})

/** A direct implementation of Kafka's rules that scans every ACL. */
function decideNaively(
  acls: readonly Acl[],
  caller: Caller,
  operation: RequestOperation,
  resource: Resource,
): AclDecision {
  const applicable = acls.filter(
    ({ resourceType, patternType, name }) =>
      resourceType === resource.type &&
      (patternType === 'prefixed'
        ? resource.name.startsWith(name)
        : name === '*' || name === resource.name),
  )
  const matching = applicable.filter(
    ({ principal, host }) =>
      [caller.principal, 'User:*'].includes(principal) && [caller.host, '*'].includes(host),
  )
  const isOf = (permission: string, operations: readonly string[]): boolean =>
    matching.some((acl) => acl.permission === permission && operations.includes(acl.operation))
  if (isOf('deny', ['all', operation])) return 'denied'
  const sufficient: readonly string[] =
    operation === 'describe'
      ? ['all', 'describe', 'read', 'write', 'delete', 'alter']
      : operation === 'describe-configs'
        ? ['all', 'describe-configs', 'alter-configs']
        : ['all', operation]
  if (isOf('allow', sufficient)) return 'allowed'
  return applicable.length === 0 ? 'none' : 'denied'
}

test('the index agrees with the naive model on random ACLs, also after removals', () => {
  const random = seededRandom('acl-index')
  const one = <T>(items: readonly T[]): T => items[random.below(items.length)] as T
  const names = ['a', 'ab', 'abc', 'b', 'ba', '*']
  const operations = ['read', 'write', 'describe', 'describe-configs', 'alter-configs'] as const
  const verdicts = new Map<string, number>()
  for (let round = 0; round < 3000; round++) {
    const acls = Array.from({ length: random.below(10) }, (): Acl => ({
      resourceType: one(['topic', 'group']),
      patternType: one(['literal', 'prefixed']),
      name: one(names),
      principal: one(['User:ann', 'User:bob', 'User:*']),
      host: one(['*', '*', '10.0.0.1']),
      operation: one([...operations, one(operationNames)]),
      permission: one(['allow', 'allow', 'deny']),
    }))
    const caller = { principal: one(['User:ann', 'User:bob']), host: one(['10.0.0.1', '::1']) }
    const resource = { type: one(['topic', 'group'] as const), name: one(names) }
    const operation = one(operations)
    const index = new AclIndex(acls)
    for (const removed of acls.splice(0, random.below(3))) index.remove(removed)
    const verdict = index.decide(caller, operation, resource)
    expect(index.dependsOnHost()).toBe(acls.some(({ host }) => host !== '*'))
    expect(index.allowsAny(caller, operation, resource.type)).toBe(
      new AclIndex(acls).allowsAny(caller, operation, resource.type),
    )
    expect(verdict, JSON.stringify({ acls, caller, operation, asked: resource })).toBe(
      decideNaively(acls, caller, operation, resource),
    )
    verdicts.set(verdict, (verdicts.get(verdict) ?? 0) + 1)
  }
  expect(Math.min(...verdicts.values())).toBeGreaterThan(100)
})
