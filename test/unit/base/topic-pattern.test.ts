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

test('an invalid pattern is rejected with the reason', () => {
  const faults = {
    '(a': 'a ( is not closed',
    'a)': 'a ) has no matching (',
    '[a': 'a [ is not closed',
    '*a': 'unexpected *',
    'a(?=b)': 'a (? is not supported',
    '\\bx': '\\b is not supported',
    'a{3,2}': 'a repetition has a minimum above its maximum',
    '(a{999}){999}': 'its repetition counts are too large',
    '(){9999}{9999}': 'its repetition counts are too large',
    '(a{0}){9999}{9999}{9999}': 'its repetition counts are too large',
  }
  for (const [pattern, reason] of Object.entries(faults)) {
    const parsed = parseTopicPattern(pattern)
    expect(parsed.ok ? '' : parsed.message).toContain(reason)
  }
})
