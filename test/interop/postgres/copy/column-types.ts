/** The types of drawn columns and keys. Each computes its values in SQL from an integer, so one statement can write many rows. */
import { samples } from '../awkward-values.ts'

export interface ColumnType {
  readonly sql: string
  /** `n` is a non-negative integer expression. */
  readonly valueOf: (n: string) => string
  /** What `ALTER … TYPE` can make of it. */
  readonly wider?: ColumnType
}

function typeOf(sql: string, valueOf: (n: string) => string, wider?: ColumnType): ColumnType {
  return { sql, valueOf: (n) => `(${valueOf(`(${n})`)})::${sql}`, ...(wider && { wider }) }
}

/** The index after the last sample gives NULL. */
const sampled = Object.entries(samples).map(([sql, texts]) => {
  const items = sql === 'mood' ? 'enum_range(NULL::mood)' : `ARRAY[$v$${texts.join('$v$, $v$')}$v$]`
  return typeOf(sql, (n) => `(${items})[1 + ${n} % ${texts.length + 1}]`)
})

const arrays = sampled.map(({ sql, valueOf }) =>
  typeOf(`${sql}[]`, (n) => `CASE WHEN ${n} % 5 > 0 THEN ARRAY[${valueOf(n)}, NULL] END`),
)

/** Too large and too random for PostgreSQL to keep in its row. */
const noise = (n: string): string => `SELECT md5((${n} + i)::text) FROM generate_series(1, 90) i`

/** The values of one row in `period` are TOAST values. */
export function toastTypesOf(period: number): readonly ColumnType[] {
  const items = (n: string): string =>
    `CASE WHEN ${n} % ${period} = 0 THEN ARRAY(${noise(n)}) ELSE ARRAY[${n}::text] END`
  return [
    typeOf('text', (n) => `array_to_string(${items(n)}, '')`),
    typeOf('text[]', items),
    typeOf('jsonb', (n) => `to_jsonb(${items(n)})`),
  ]
}

const text = typeOf('text', (n) => `repeat('é', ${n} % 70)`)
const numeric = typeOf('numeric', (n) => `${n} / 7.0`)
const bigint = typeOf('bigint', (n) => `${n} + 9007199254740993`, numeric)
const decimal = (precision: number, scale: number, wider?: ColumnType): ColumnType =>
  typeOf(`numeric(${precision},${scale})`, (n) => `${n} / 7.0`, wider)
const varchar = (length: number, wider: ColumnType): ColumnType =>
  typeOf(`varchar(${length})`, (n) => `md5(${n}::text)`, wider)
const moment = (n: string): string => `timestamp '2024-03-31' + ${n} * interval '1.000001 s'`

export const narrowTypes: readonly ColumnType[] = [
  typeOf(
    'smallint',
    (n) => `${n} % 1000`,
    typeOf('integer', (n) => `${n} + 40000`, bigint),
  ),
  typeOf(
    'real',
    (n) => `${n} / 7.0`,
    typeOf('double precision', (n) => `${n} / 7.0`, numeric),
  ),
  decimal(10, 2, decimal(14, 2, decimal(20, 6, numeric))),
  varchar(4, varchar(20, text)),
  typeOf('timestamp(0)', moment, typeOf('timestamp', moment, typeOf('timestamptz', moment))),
]

export const awkwardTypes: readonly ColumnType[] = [...sampled, ...arrays]

export interface KeyType {
  /** Together they have another value for each `n`. */
  readonly types: readonly ColumnType[]
  /** An equal value with another text, and so with another record key. */
  readonly respell?: (column: string) => string
}

const integer = (n: string): string => n

export const integerKey: KeyType = {
  types: [typeOf('integer', integer, typeOf('bigint', integer))],
}

export const keyTypes: readonly KeyType[] = [
  integerKey,
  { types: [typeOf('bigint', (n) => `9007199254740993 - ${n} * 3::bigint`)] },
  { types: [typeOf('uuid', (n) => `md5(${n}::text)`)] },
  { types: [typeOf('timestamptz', moment)] },
  { types: [typeOf('text', (n) => `(ARRAY['a', 'B', 'é "', E'\\\\\\t'])[1 + ${n} % 4] || ${n}`)] },
  {
    types: [typeOf('citext', (n) => `'Key' || ${n}`)],
    respell: (id) => `CASE WHEN ${id}::text = lower(${id}) THEN upper(${id}) ELSE lower(${id}) END`,
  },
  { types: [typeOf('numeric', integer)], respell: (id) => `${id} * 1.0` },
  { types: [typeOf('smallint', (n) => `${n} % 3`), typeOf('text', (n) => `${n} / 3`)] },
]
