import { describe, expect, test } from 'vitest'
import {
  evolve,
  isKnownRelation,
} from '../../../../../src/features/postgres/core/table-evolution.ts'
import { selectFrom } from '../../../../../src/features/postgres/core/selection.ts'
import {
  type CapturedTable,
  type Column,
  type Table,
  currentFields,
} from '../../../../../src/features/postgres/core/tables.ts'
import { visibilityOf } from '../../../../../src/features/postgres/core/visibility.ts'

/** Takes the columns in the order of their numbers. `-` is a dropped one, and `x=1` was added with a default. */
function tableOf(names: string): Table {
  const columns = names.split(' ').flatMap((one, at): Column[] => {
    const [name = '', ...missingValues] = one.split('=')
    const form = { scalar: 'number', isArray: false } as const
    const rest = { type: 'integer', hasDefault: false, isAlwaysIdentity: false, version: '1' }
    return name === '-' ? [] : [{ name, number: at + 1, form, missingValues, ...rest }]
  })
  const identity = { id: 1, schema: 'public', name: 't', sqlName: 'public.t', key: ['id'] }
  return {
    ...identity,
    columns,
    columnNumberMax: names.split(' ').length,
    leafIds: [1],
    fileIds: [1],
  }
}

function after(first: string, ...later: readonly string[]): CapturedTable {
  const topic = { topic: 't', topicId: 't', partitionCount: 1, membershipId: 1, generation: 1 }
  let table: CapturedTable = {
    ...tableOf(first),
    ...topic,
    startOffsets: [0],
    retiredLeafIds: [],
    tasks: [],
  }
  for (const names of later)
    table = evolve(table, tableOf(names), { ends: [0], verified: [0] }).table
  return table
}

test.each([
  ['included', ['id', 'lost'], [], ['id']],
  ['excluded', [], ['lost'], ['id', 'other']],
])('a column is not %s for having the number of one that a restore has lost', (...row) => {
  const [, included, excluded, captured] = row
  const filters = { condition: undefined, publishedNumbers: undefined, publishedFilter: undefined }
  const rules = { ...filters, included, excluded, isRestricted: false }
  let table = tableOf('id')
  for (const names of ['id lost', 'id', 'id other'])
    table = selectFrom(tableOf(names), rules, table.selection)
  expect(table.columns.map(({ name }) => name)).toEqual(captured)
})

test.each([
  ['undoes its rename', ['id hash', 'id old']],
  ['loses it, and it returns under its later name', ['id hash', 'id new', 'id', 'id - new']],
])('a column stays excluded if a restore %s', (_, steps) => {
  const filters = { condition: undefined, publishedNumbers: undefined, publishedFilter: undefined }
  const rules = { ...filters, included: [], excluded: ['hash'], isRestricted: false }
  let table = tableOf('id')
  for (const names of steps) table = selectFrom(tableOf(names), rules, table.selection)
  expect(table.columns.map(({ name }) => name)).toEqual(['id'])
})

describe('the column history', () => {
  test('gives an old record the columns of today without a snapshot', () => {
    const { columns, tasks } = after('id a b', 'id x b c=7', 'id y - c=7 d')
    const old = new Map(Object.entries({ id: '1', a: '2', b: '3' }))
    expect(Object.fromEntries(currentFields(columns, old))).toEqual({
      id: '1',
      y: '2',
      c: '7',
      d: 'null',
    })
    expect(tasks).toEqual([])
  })

  test.each([
    ['id b a'],
    ['id - b', 'id - b a'],
    ['id - b', 'id - a'],
    ['id x b', 'id x b a'],
    ['id a b - c'],
    ['id a b c=7', 'id a b d=8'],
  ])('needs a snapshot when a name may mean two columns: %s', (...later) => {
    expect(after('id a b', ...later).tasks).toMatchObject([{ scope: null, sweeps: true }])
  })

  test.each([
    ['id a b', true],
    ['id x c', true],
    ['id x c d', true],
    ['id x y', false],
    ['id c x', false],
    ['id x d', false],
  ])('knows whether the stream can have had the columns %s', (names, isKnown) => {
    expect(isKnownRelation(after('id a b', 'id x - c d'), names.split(' '))).toBe(isKnown)
  })
})

test('a snapshot sees the transactions that had ended, also across a wraparound of their IDs', () => {
  const isVisible = visibilityOf(`${2 ** 32 - 2}:${2 ** 32 + 5}:${2 ** 32 - 2},${2 ** 32 + 3}`)
  expect([2 ** 32 - 3, 2 ** 32 - 2, 3, 4, 5].map(isVisible)).toEqual([
    true,
    false,
    false,
    true,
    false,
  ])
})
