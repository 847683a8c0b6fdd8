import { describe, expect, test } from 'vitest'
import { type Column } from '../../../../../src/features/postgres/core/tables.ts'
import {
  createPartitionSql,
  type DdlPolicy,
  isPlainType,
  planColumnChanges,
} from '../../../../../src/features/postgres/core/target-ddl.ts'

/** Each word is `NAME[:TYPE][<FORMER][=MISSING]`, or `-` for a dropped column. */
function columnsOf(words: string): readonly Column[] {
  return words.split(' ').flatMap((word, at) => {
    const [, name, type = 'int', former, missingJson] =
      /^(\w+)(?::(\w+))?(?:<(\w+))?(?:=(\w+))?$/.exec(word) ?? []
    if (name === undefined) return []
    const formerNames = former === undefined ? [] : [former]
    return { name, number: at + 1, type, formerNames, missingJson } as unknown as Column
  })
}

describe('the DDL of a target', () => {
  test.each<[string, string | undefined, string, string, DdlPolicy, string]>([
    [
      'each kind of change',
      'a b c',
      '- x<b c:text d',
      'a b c',
      'all',
      'drop a, rename b x, retype c, add d',
    ],
    [
      'no loss for one topic',
      'a b c',
      '- x<b c:text d',
      'a b c',
      'add',
      'rename b x, retype c, add d',
    ],
    ['nothing that an operator has done', 'a b c', '- x<b c:text d', 'x c:text d', 'all', ''],
    ['a number that a restored database has reused', 'a', 'b=1', 'a', 'all', 'drop a, add b'],
    ['the same for one topic', 'a', 'b:date', 'a', 'add', 'add b'],
    ['a column that came back and was renamed', 'a', '- b<a', 'a', 'all', 'drop a, add b'],
    ['a name with another type', 'a', '- a:date', 'a a_old1', 'add', 'set-aside a a_old2, add a'],
    ['the same with a reused number', 'a', 'a:date', 'a', 'add', 'set-aside a a_old1, add a'],
    [
      'a rename to such a name',
      'a b:date',
      '- a:date<b',
      'a b:date',
      'add',
      'set-aside a a_old1, rename b a',
    ],
    ['not a column that the operator has added', 'a', 'a b:date', 'a b:text', 'add', ''],
    ['a column that came back', 'a', '- a', 'a', 'all', 'drop a, add a'],
    ['the default of a column that the target had first', 'a', 'a b=1', 'a b', 'none', 'fill b'],
    ['a rename before the first commit', undefined, 'b<a', 'a', 'all', 'rename a b'],
    [
      'a rename that an operator answered with a new column',
      'a',
      'b<a',
      'a b',
      'none',
      'merge a b',
    ],
    ['not a type that the operator has chosen', 'a', 'a:bigint', 'a:numeric', 'all', ''],
    [
      'swapped names',
      'a b',
      'b a',
      'a b',
      'all',
      'rename a sluice_renamed_1, rename b sluice_renamed_2, rename sluice_renamed_1 b, rename sluice_renamed_2 a',
    ],
  ])('follows %s', (...[, before, now, target, policy, expected]) => {
    const changes = planColumnChanges(
      before === undefined ? undefined : { id: 1, columns: columnsOf(before), partitions: [] },
      { id: 1, columns: columnsOf(now), key: [] },
      new Map(columnsOf(target).map(({ name, type }) => [name, type])),
      policy,
    )
    const shown = changes.map((change) =>
      'column' in change ? `${change.type} ${change.column.name}` : Object.values(change).join(' '),
    )
    expect(shown.join(', ')).toBe(expected)
  })

  test.each([
    ['integer', 'bigint', true],
    ['bigint', 'integer', false],
    ['bigint', 'double precision', false],
    ['numeric(5,2)', 'numeric(9,4)', true],
    ['numeric(5,2)', 'numeric(5,4)', false],
    ['numeric(5,2)', 'numeric', true],
    ['numeric', 'numeric(5,2)', false],
    ['timestamp(0) with time zone', 'timestamp(3) with time zone', true],
    ['text', 'character varying(9)', false],
  ])('of one topic changes %s to %s: %s', (from, to, expected) => {
    const [before, now] = [from, to].map((type) => [{ name: 'a', number: 1, type } as Column])
    const changes = planColumnChanges(
      { id: 1, columns: before ?? [], partitions: [] },
      { id: 1, columns: now ?? [], key: [] },
      new Map([['a', from]]),
      'add',
    )
    expect(changes.length > 0).toBe(expected)
  })

  test('contains no expression from a topic', () => {
    const names = { schema: 's', name: 'p', parent: { schema: 's', name: 't' } }
    const sqlOf = (bound: string, key: string | null = null) =>
      createPartitionSql({ ...names, bound, key })
    expect(sqlOf("FOR VALUES IN ('it''s', NULL)", 'HASH (id, "A b")')).toBe(
      `CREATE TABLE "s"."p" PARTITION OF "s"."t" FOR VALUES IN ('it''s', NULL) PARTITION BY HASH (id, "A b");`,
    )
    expect([
      sqlOf('FOR VALUES IN (f())'),
      sqlOf('DEFAULT; SELECT'),
      sqlOf('DEFAULT', 'LIST (?)'),
    ]).toEqual([undefined, undefined, undefined])
    expect(['s."A b"(3,-1)[]', 'int --', 'int; SELECT'].map(isPlainType)).toEqual([
      true,
      false,
      false,
    ])
  })
})
