/**
 * Validation of ACLs and mirror name patterns. Every accepted ACL or pattern can match something. The others are
 * rejected, with a hint at the probable intent.
 */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { validateAcl } from '../../src/cluster/controller/core/security/acls.ts'
import { validateTopicName } from '../../src/protocol/core/api/topic-name.ts'
import { parseNames, rejectUnmatchable } from '../../src/features/mirrors/core/names.ts'
import {
  type Acl,
  operationNames,
  patternTypes,
  resourceTypes,
} from '../../src/protocol/core/security/acl.ts'
import { AclIndex } from '../../src/protocol/core/security/acl-index.ts'
import { normalizeAddress } from '../../src/protocol/core/security/address.ts'

const entry: Acl = {
  resourceType: 'topic',
  patternType: 'literal',
  name: 'orders',
  principal: 'User:eve',
  host: '*',
  operation: 'read',
  permission: 'deny',
}

const names = [
  'orders',
  'orders*',
  '*',
  '**',
  '',
  '.',
  'kafka-cluster',
  'a b',
  'a/b',
  'x'.repeat(250),
]
const principals = [
  ...['User:eve', 'User:*', 'User:eve*', 'user:eve', 'eve', 'User:', 'Group:eve', 'User:a:b'],
  ...['User:CN=eve,O=Example', 'User:CN=*.example.com', 'User:O = Example, CN = eve'],
]
const hosts = [
  ...['*', '', '127.0.0.1', '10.0.0.0/8', '10.0.0.*', '10.0.0.256', 'localhost', '::1', '[::1]'],
  ...['0:0:0:0:0:0:0:1', '2001:DB8::0:1', '::ffff:10.0.0.1', '1:2:3'],
]

/** Returns an address in the form that the broker sees for a caller. */
function asSeenByBroker(host: string): string {
  const isIpv6 = host.includes(':')
  const shown = isIpv6 ? new URL(`http://[${host}]`).hostname.slice(1, -1) : host
  return shown.startsWith('::ffff:') ? '10.0.0.1' : shown
}

test('every accepted ACL matches some request', async () => {
  const acls = fc.record({
    resourceType: fc.constantFrom(...resourceTypes),
    patternType: fc.constantFrom(...patternTypes),
    name: fc.oneof(fc.constantFrom(...names), fc.string()),
    principal: fc.oneof(fc.constantFrom(...principals), fc.string()),
    host: fc.oneof(fc.constantFrom(...hosts), fc.ipV4(), fc.ipV6(), fc.string()),
    operation: fc.constantFrom(...operationNames),
    permission: fc.constant('allow' as const),
  })
  let acceptedCount = 0
  await fc.assert(
    fc.property(acls, (acl) => {
      if (validateAcl(acl) !== undefined) return
      acceptedCount += 1
      const { resourceType: type, patternType, name, principal, host, operation } = acl
      const anyName = type === 'cluster' ? 'kafka-cluster' : 'orders'
      const some = patternType === 'prefixed' ? name.padEnd(3, 'a') : name === '*' ? anyName : name
      if (type === 'topic') expect(validateTopicName(some)).toBeUndefined()
      const caller = {
        principal: principal === 'User:*' ? 'User:ann' : principal,
        host: host === '*' ? '10.0.0.9' : asSeenByBroker(host),
      }
      const requested = operation === 'all' ? 'describe' : operation
      expect(new AclIndex([acl]).decide(caller, requested, { type, name: some })).toBe('allowed')
    }),
    { numRuns: 5000 },
  )
  expect(acceptedCount).toBeGreaterThan(100)
})

test.each<[Partial<Acl>, string]>([
  [{ name: 'orders*' }, 'use --topic orders --prefixed,'],
  [{ name: '*', patternType: 'prefixed' }, 'Omit --prefixed'],
  [{ host: '127.0.0.0/8' }, 'one IP address, or *'],
  [{ host: 'localhost' }, 'one IP address, or *'],
  [{ principal: 'user:eve' }, 'User:eve'],
  [{ principal: 'User:eve*' }, 'User:* for all users'],
  [{ principal: 'User:C = DE, O = Example, CN = eve' }, 'User:CN=ann,O=Example,C=DE'],
  [{ operation: 'cluster-action' }, 'Valid operations: read, write,'],
  [{ name: 'a b' }, 'not a valid topic name'],
])('%j is rejected with a hint', (wrong, hint) => {
  expect(validateAcl({ ...entry, ...wrong })?.message).toContain(hint)
})

test('an IPv6 address is normalized to Node’s canonical form', async () => {
  await fc.assert(
    fc.property(fc.ipV6(), (address) => {
      const spelled = new URL(`http://[${address}]`).hostname.slice(1, -1)
      fc.pre(!spelled.startsWith('::ffff:'))
      expect(normalizeAddress(address)).toBe(spelled)
    }),
    { numRuns: 3000 },
  )
})

test('a mirror’s topic pattern is rejected exactly when no valid topic name matches it', async () => {
  const atom = fc.constantFrom(
    'a',
    '.',
    '\\d',
    '[ -a]',
    '^',
    '$',
    ' ',
    ';',
    '\\s',
    '[/:]',
    '(a|;)',
    '(;|/)',
  )
  const piece = fc.tuple(atom, fc.constantFrom('', '?', '*', '+')).map((two) => two.join(''))
  const pattern = fc.array(piece, { minLength: 1, maxLength: 4 }).map((all) => `(${all.join('')})`)
  // Any atom that matches a character of a valid name matches `a` or `1`, so these names represent all names.
  const longer = (some: readonly string[]): readonly string[] =>
    some.flatMap((name) => [`${name}a`, `${name}1`])
  const [one, two] = [longer(['']), longer(longer(['']))]
  const topics = [...one, ...two, ...longer(two), ...longer(longer(two))]
  await fc.assert(
    fc.property(pattern, (text) => {
      const parsed = parseNames(text)
      const isPossible = parsed.ok && topics.some(parsed.matches)
      const choices = [{ topics: `orders,${text}` }, { topics: '.*', except: text }]
      expect(choices.map((choice) => rejectUnmatchable(choice) === undefined)).toEqual([
        isPossible,
        isPossible,
      ])
    }),
    { numRuns: 1000 },
  )
})

test('a group pattern is rejected exactly when no name matches it, in any alphabet', async () => {
  const atom = fc.constantFrom(';', 'ü', '^', '$', '[^\\s\\S]', '[^\u0000-ü]', '[^\u0000-\uffff]')
  const piece = fc.tuple(atom, fc.constantFrom('', '?', '+')).map((two) => two.join(''))
  const pattern = fc.array(piece, { minLength: 1, maxLength: 3 }).map((all) => `(${all.join('')})`)
  const longer = (some: readonly string[]): readonly string[] =>
    some.flatMap((name) => [';', 'ü', '語', '𐐀'].map((letter) => name + letter))
  const names = [...longer(['']), ...longer(longer([''])), ...longer(longer(longer([''])))]
  await fc.assert(
    fc.property(pattern, (groups) => {
      const parsed = parseNames(groups)
      const isPossible = parsed.ok && names.some(parsed.matches)
      expect(rejectUnmatchable({ topics: '.*', groups }) === undefined).toBe(isPossible)
    }),
    { numRuns: 500 },
  )
})
