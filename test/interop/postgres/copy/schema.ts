/** Draws the tables of a seed, and writes the SQL that creates and fills them. */
import { present } from '../../../../src/base/assert.ts'
import { type Random } from '../../../../src/base/random.ts'
import { sampleTypes } from '../awkward-values.ts'
import {
  awkwardTypes,
  type ColumnType,
  integerKey,
  type KeyType,
  keyTypes,
  narrowTypes,
  toastTypesOf,
} from './column-types.ts'

export interface Column {
  /** Quoted for SQL. */
  readonly name: string
  readonly type: ColumnType
}

export const secretValue = 'password hash'

/** Columns that PostgreSQL computes or checks. DDL leaves them alone. */
const traits = {
  unique: 'u int UNIQUE',
  deferrable: 'u int UNIQUE DEFERRABLE',
  identity: 'serial int GENERATED ALWAYS AS IDENTITY',
  generated: 'twice int GENERATED ALWAYS AS (n * 2) STORED',
  trigger: 'touched int NOT NULL DEFAULT 0',
  secret: `secret text DEFAULT '${secretValue}'`,
}

/** Every table has the column `n`, from which a row's key is computed, and by which statements choose rows. */
export interface Table {
  readonly name: string
  /** Empty for a table without a key. */
  readonly key: readonly Column[]
  readonly respell?: KeyType['respell']
  readonly columns: readonly Column[]
  readonly traits: readonly (keyof typeof traits)[]
  readonly identity: 'DEFAULT' | 'FULL' | 'INDEX'
  readonly parent?: string
  /** The values of `n` are in ranges of this width. */
  readonly width: number
  /** The number of each range. In a partitioned table each is a partition. */
  readonly ranges: readonly number[]
  readonly isPartitioned: boolean
}

export type Schema = readonly Table[]

export function pick<T>(random: Random, items: readonly T[]): T {
  return present(items[random.below(items.length)], 'an item')
}

const smallWidth = 20
const largeWidth = 2500

export function drawType(random: Random, { width }: Pick<Table, 'width'>): ColumnType {
  const toastTypes = toastTypesOf(width === smallWidth ? 3 : 101)
  const others = width === smallWidth ? [awkwardTypes, awkwardTypes] : []
  return pick(random, pick(random, [narrowTypes, toastTypes, ...others]))
}

function drawTable(
  random: Random,
  name: string,
  kind: 'plain' | 'large' | 'partitioned' | 'keyless',
): Table {
  const width = kind === 'large' ? largeWidth : smallWidth
  const isPartitioned = kind === 'partitioned'
  const { types, respell } = random.chance(0.2) ? integerKey : pick(random, keyTypes)
  const possible = isPartitioned
    ? (['generated', 'trigger'] as const)
    : ([
        pick(random, ['unique', 'deferrable'] as const),
        'identity',
        'generated',
        'trigger',
      ] as const)
  const identities = isPartitioned
    ? (['DEFAULT', 'FULL'] as const)
    : (['DEFAULT', 'DEFAULT', 'FULL', 'INDEX'] as const)
  return {
    name,
    key:
      kind === 'keyless'
        ? []
        : types.map((type, at) => ({ name: at === 0 ? '"Id"' : 'id2', type })),
    respell: kind === 'keyless' ? undefined : respell,
    columns: Array.from({ length: 2 + random.below(kind === 'large' ? 1 : 5) }, (_, at) => ({
      name: at === 1 ? '"a ""b"", c"' : `c${at}`,
      type: drawType(random, { width }),
    })),
    traits:
      kind === 'keyless' ? [] : [...possible, 'secret' as const].filter(() => random.chance(0.4)),
    identity: kind === 'keyless' ? 'FULL' : pick(random, identities),
    width,
    ranges: [0, 1, 2, 3],
    isPartitioned,
  }
}

export function drawSchema(random: Random, canBeKeyless: boolean): Schema {
  const parent = drawTable(random, 'public.parent', 'plain')
  const child = drawTable(random, 'sales."Child"', 'plain')
  return [
    parent,
    { ...child, parent: parent.name },
    drawTable(random, 'public.parted', 'partitioned'),
    ...(random.chance(0.5) ? [drawTable(random, 'public.large', 'large')] : []),
    ...(canBeKeyless && random.chance(0.7) ? [drawTable(random, 'public.keyless', 'keyless')] : []),
  ]
}

export function namesOf(columns: readonly Column[]): string {
  return columns.map(({ name }) => name).join(', ')
}

export function valuesOf(columns: readonly Column[], n: string): string {
  return columns.map(({ type }) => type.valueOf(n)).join(', ')
}

export function parentOf(schema: Schema, { parent }: Table): Table | undefined {
  return schema.find(({ name }) => name === parent)
}

/** The columns of a foreign key to this table. */
export function referenceOf({ key }: Table): readonly Column[] {
  return key.map(({ type }, at) => ({ name: `parent${at}`, type }))
}

export function definitionsOf(table: Table): readonly string[] {
  return [
    ...table.key.map(({ name, type }) => `${name} ${type.sql} NOT NULL`),
    'n int NOT NULL',
    ...table.traits.map((trait) => traits[trait]),
    ...table.columns.map(({ name, type }) => `${name} ${type.sql}`),
  ]
}

export function partitionOf(table: Table, range: number): { name: string; bound: string } {
  return {
    name: `${table.name}_${range}`,
    bound: `FOR VALUES FROM (${range * table.width}) TO (${(range + 1) * table.width})`,
  }
}

export function createPartitionSql(table: Table, range: number): string {
  const { name, bound } = partitionOf(table, range)
  return `CREATE TABLE ${name} PARTITION OF ${table.name} ${bound}; ALTER TABLE ${name} REPLICA IDENTITY ${table.identity}`
}

/** Inserts a row for each number of `series`, unless its key or a unique value is in use. */
export function insertSql(schema: Schema, table: Table, series: string, salt: number): string {
  const parent = parentOf(schema, table)
  const names = [namesOf(table.key), 'n', namesOf(table.columns)]
  const values = [valuesOf(table.key, 'g'), 'g', valuesOf(table.columns, `g + ${salt}`)]
  if (table.traits.includes('unique') || table.traits.includes('deferrable')) {
    names.push('u')
    values.push(
      `(SELECT g + ${salt % 2} EXCEPT SELECT u FROM ${table.name} WHERE u = g + ${salt % 2})`,
    )
  }
  if (parent !== undefined) {
    names.push(namesOf(referenceOf(parent)))
    values.push(
      ...parent.key.map(
        ({ name }) => `(SELECT ${name} FROM ${parent.name} WHERE n >= g ORDER BY n LIMIT 1)`,
      ),
    )
  }
  const isFree =
    table.key.length === 0 ? 'true' : `NOT EXISTS (SELECT FROM ${table.name} WHERE n = g)`
  return `INSERT INTO ${table.name} (${names.filter(Boolean).join(', ')}) SELECT ${values.filter(Boolean).join(', ')}
    FROM generate_series(${series}) g WHERE ${isFree}`
}

function createTableSql(random: Random, schema: Schema, table: Table): readonly string[] {
  const { name, key, identity, isPartitioned } = table
  const definitions = [...definitionsOf(table)]
  const parent = parentOf(schema, table)
  if (parent !== undefined)
    definitions.push(
      ...referenceOf(parent).map((column) => `${column.name} ${column.type.sql}`),
      `FOREIGN KEY (${namesOf(referenceOf(parent))}) REFERENCES ${parent.name} (${namesOf(parent.key)})
        ON UPDATE CASCADE ON DELETE ${pick(random, ['CASCADE', 'SET NULL', 'RESTRICT'])}`,
    )
  const index = `key_${schema.indexOf(table)}`
  if (key.length > 0)
    definitions.push(
      `CONSTRAINT ${index} ${identity === 'INDEX' ? 'UNIQUE' : 'PRIMARY KEY'} (${isPartitioned ? 'n, ' : ''}${namesOf(key.toReversed())})`,
    )
  // Sparse pages give a snapshot many chunks, while the table stays cheap to compare.
  const storage = isPartitioned ? 'PARTITION BY RANGE (n)' : 'WITH (fillfactor = 10)'
  return [
    `CREATE TABLE ${name} (${definitions.join(', ')}) ${storage}`,
    `ALTER TABLE ${name} REPLICA IDENTITY ${identity === 'INDEX' ? `USING INDEX ${index}` : identity}`,
    `CREATE INDEX ON ${name} (n)`,
    ...(isPartitioned ? table.ranges.map((range) => createPartitionSql(table, range)) : []),
    ...(table.traits.includes('trigger')
      ? [
          `CREATE TRIGGER touch BEFORE INSERT OR UPDATE ON ${name} FOR EACH ROW EXECUTE FUNCTION touch()`,
        ]
      : []),
    insertSql(schema, table, `0, ${table.ranges.length * table.width - 1}, 2`, 0),
  ]
}

/** Its one row makes a state of the source differ from all earlier ones. */
export const markTable = 'public.mark'

export function createSql(random: Random, schema: Schema): string {
  return [
    `${sampleTypes} CREATE EXTENSION citext; CREATE SCHEMA sales`,
    "CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.touched = NEW.touched + 1; RETURN NEW; END'",
    `CREATE TABLE ${markTable} (id int PRIMARY KEY, n int); INSERT INTO ${markTable} VALUES (1, 0)`,
    ...schema.flatMap((table) => createTableSql(random, schema, table)),
  ].join(';\n')
}
