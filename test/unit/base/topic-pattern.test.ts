/** Tests the topic pattern matcher against JavaScript's `RegExp`. */
import { expect, test } from 'vitest'
import { parseTopicPattern } from '../../../src/base/topic-pattern.ts'

function matches(pattern: string, name: string): boolean {
  const parsed = parseTopicPattern(pattern)
  if (!parsed.ok) expect.fail(parsed.message)
  return parsed.matches(name)
}

test('a pattern matches the same names as an anchored RegExp', () => {
  const patterns = [
    'orders',
    'orders.*',
    '^orders-[0-9]+$',
    'a|bc|',
    '(eu|us)-(west|east)-\\d{1,2}',
    '[^.-]+\\.[a-c_-]*',
    'x{2,}y?z{3}',
    '(ab*)+c',
    '(?:log|metric)s?\\.\\w+',
    '.{2}',
    // Anchors, as librdkafka and other clients write them.
    ...[
      '(^orders.*)',
      '(^a.*)|(^bc$)',
      '^(?:^a$|^$)+$',
      'a^b',
      'a$.*',
      '(a|^)bc',
      'x*^$',
      '(^|.*\\.)dlq$',
    ],
  ]
  const names = [
    'orders',
    'orders-12',
    'orders.dlq',
    'a',
    'bc',
    '',
    'eu-west-1',
    'us-east-123',
    'a.b_c',
    'a-b.c',
    'xxyzzz',
    'xzzz',
    'xxxzzz',
    'abbabc',
    'logs.app',
    'metric.x1',
  ]
  for (const pattern of patterns) {
    const expected = names.filter((name) => new RegExp(`^(?:${pattern})$`).test(name))
    expect(
      names.filter((name) => matches(pattern, name)),
      pattern,
    ).toEqual(expected)
  }
})

test('a pattern that causes catastrophic backtracking in other matchers completes quickly', () => {
  expect(matches('(a+)+(a+)+b', 'a'.repeat(249))).toBe(false)
})

test.each([
  ['(?i)ORDERS', 'orders', 'order'],
  ['(?i)\\x{62}', 'B', 'c'],
  ['(?i:o)rders(?s).', 'Orders2', 'ORDERS2'],
  ['\\Qa.b\\E.*', 'a.b1', 'axb1'],
  ['\\Aa\\z', 'a', 'aa'],
  ['.*\\bdlq\\b.*', 'a-dlq.1', 'adlq'],
  ['\\pL+\\p{Nd}', 'ab1', 'a_1'],
  ['\\x41\\_', 'A_', 'a_'],
  ['(?P<x>a)(?<y>b)', 'ab', 'a'],
  ['[[:upper:]]+', 'AB', 'Ab'],
  ['ab+?', 'abb', 'a'],
  ['a{,2}', 'a{,2}', 'aa'],
  ['.*', 'a\nb', undefined],
])('the RE2 pattern %s is supported', (pattern, name, other) => {
  expect(matches(pattern, name)).toBe(true)
  if (other !== undefined) expect(matches(pattern, other)).toBe(false)
})

test.each([
  ['a**b++', 'aabb', 'aa'],
  [`a${'*'.repeat(900)}`, 'aaa', 'b'],
  ['a{02}', 'aa', 'a{02}'],
  ['[a-z\\.-_]+', 'a-b_c.d', 'A'],
  ['a{2}{3}', 'a'.repeat(6), 'a'.repeat(5)],
  ['a{1500}', 'a'.repeat(1500), 'a'.repeat(1499)],
  ['[a-z]{2,2000}', 'a'.repeat(2000), 'a'],
  ['(a{100}|b){20}', `${'a'.repeat(100)}${'b'.repeat(19)}`, 'b'.repeat(21)],
  ['a{1001,}', 'a'.repeat(1200), 'a'.repeat(1000)],
  ['(){9999}a', 'a', ''],
  ['((((((((((((a)))))))))))){900}', 'a'.repeat(900), 'a'],
  ['\\é[\\.-+]', 'é-', 'é,'],
  ['[a-z0-9\\.-\\-]+', 'a.-', 'A'],
])('pattern %# of an earlier release keeps its meaning, unlike in RE2', (pattern, name, other) => {
  expect([matches(pattern, name), matches(pattern, other)]).toEqual([true, false])
})

test.each([
  ['(a', 'missing closing )'],
  ['a)', 'unexpected )'],
  ['[a', 'missing closing ]'],
  ['*a', 'missing argument to repetition operator'],
  ['a(?=b)', 'unsupported Perl syntax'],
  ['(a)\\1', 'invalid escape sequence'],
  ['a{3,2}', 'invalid repeat count'],
  ['(a{999}){999}', 'invalid repeat count'],
  [`(${'ab'.repeat(490)}){1000}`, 'more than 10000 elements'],
  ['(?i)[\\x{1}-\\x{1e000}]', 'with the flag i'],
  ['a'.repeat(1001), 'more than 1000 characters'],
])('invalid pattern %# is rejected with the reason', (pattern, reason) => {
  const parsed = parseTopicPattern(pattern)
  expect(parsed.ok ? '' : parsed.message).toContain(reason)
})

test.each([
  ['a|;', true, true],
  ['(?i)A\\b', true, true],
  ['^.$', true, true],
  ['a;b', false, true],
  ['\\p{Greek}', false, true],
  ['^a^b', false, false],
  ['a$b', false, false],
  ['()', false, false],
  ['[^\\s\\S]', false, false],
])('%s can match a name of the letters a and b: %s, and any name: %s', (pattern, ...expected) => {
  const parsed = parseTopicPattern(pattern)
  expect(parsed.ok && [parsed.canMatch('ab'), parsed.canMatch()]).toEqual(expected)
})
