/**
 * Describes a source's tables as they are captured: without the columns and rows that its options or an administrator's
 * publication leave out. It remembers earlier names, because the stream names columns as they were at each change.
 */
import { type ColumnUse, selectFrom, type SelectionRules } from '../../../core/selection.ts'
import { type CapturedTable, fieldNamesOf, type Table } from '../../../core/tables.ts'
import { type Catalog, type DescribedTable } from '../../catalog.ts'
import { type Session } from '../../connector.ts'
import { type Database } from '../../database.ts'
import { connectorError } from '../../errors.ts'
import { type PostgresSourceOptions } from '../../options.ts'
import { isRestricted, type Publication, readPublication } from './publication-catalog.ts'
import { filterCandidatesOf, type FilterColumn, usedColumnsOf } from './row-filter.ts'

/** One entry of `includeColumns`, `excludeColumns` or `where`. */
interface Rule {
  readonly kind: 'included' | 'excluded' | 'condition'
  readonly text: string
  readonly column: string
  /** The entries of `tables` that name its table. */
  readonly tables: readonly string[]
}

interface KnownTable {
  readonly table: Table
  /** Whether each column name that it has had is captured. */
  readonly names: ReadonlyMap<string, boolean>
}

/** A table that is gone keeps its rules, with or without its schema, so that they do not stop the other tables. */
const rulesSql = `
  SELECT kind, text, parts[cardinality(parts)] AS "column",
    ARRAY(SELECT name FROM unnest($3::text[]) name, parse_ident(name) listed WHERE to_regclass(name) = id OR listed = "table"
      OR (id IS NULL AND to_regclass(name) IS NULL AND listed[cardinality(listed)] = "table"[cardinality("table")])) AS tables
  FROM unnest($1::text[], $2::text[]) given (kind, text), parse_ident(text) parts,
    trim_array(parts, (kind <> 'condition')::int) "table",
    to_regclass((SELECT string_agg(quote_ident(part), '.') FROM unnest("table") part)) id`

export class TableSelection {
  readonly #database: Database
  readonly #catalog: Catalog
  readonly #options: PostgresSourceOptions
  readonly #publication: string
  readonly #given: readonly (readonly [Rule['kind'], string])[]
  /** By `sqlName`. */
  readonly #known = new Map<string, KnownTable>()
  /** The definitions from before this connection to the database, which may have been restored since. */
  readonly #stored = new WeakSet<Table>()
  /** The `sqlName` of the table of each relation. A partition stays, because the stream may still have its changes. */
  readonly #owners = new Map<number, string>()
  /** By `sqlName`, with the candidates from which they were found. */
  readonly #filterColumns = new Map<
    string,
    { readonly key: string; readonly used: readonly FilterColumn[] }
  >()

  constructor(
    { database, options }: Session<PostgresSourceOptions>,
    catalog: Catalog,
    publication: string,
  ) {
    const { includeColumns = [], excludeColumns = [], where = {} } = options
    this.#database = database
    this.#catalog = catalog
    this.#options = options
    this.#publication = publication
    this.#given = [
      ...includeColumns.map((text) => ['included', text] as const),
      ...excludeColumns.map((text) => ['excluded', text] as const),
      ...Object.keys(where).map((text) => ['condition', text] as const),
    ]
  }

  get hasOptions(): boolean {
    return this.#given.length > 0
  }

  /** Takes the stored tables, before the first `describe`. */
  remember(tables: readonly CapturedTable[] = []): void {
    for (const { retiredLeafIds, sqlName } of tables)
      for (const id of retiredLeafIds) this.#owners.set(id, sqlName)
    for (const table of tables) {
      this.#stored.add(table)
      if (!this.#known.has(table.sqlName)) this.#learn(table, fieldNamesOf(table), [])
    }
  }

  /** Returns undefined for each table that does not exist. */
  async describe(names = this.#options.tables): Promise<readonly (DescribedTable | undefined)[]> {
    const all = await this.#catalog.describe(names)
    const publication = await readPublication(this.#database, this.#publication)
    const rules = await this.#rules()
    return all.map((described, at) => {
      const own = rules.filter(({ tables }) => tables.includes(names[at] ?? ''))
      return described && this.#select(described, own, publication)
    })
  }

  /** Whether `find` needs the current catalog. Where columns are left out, even a known name may now be another column's. */
  needsRefresh(relationId: number, names: readonly string[]): boolean {
    const known = this.#known.get(this.#owners.get(relationId) ?? '')
    if (this.hasOptions || known?.table.selection !== undefined) return true
    // From PostgreSQL 18 on, the stream has generated columns.
    return (
      this.#database.majorVersion >= 18 && names.some((name) => known?.names.has(name) !== true)
    )
  }

  async refresh(relationId: number): Promise<void> {
    const matching = await this.#database.query<{ readonly name: string }>(
      `SELECT name FROM unnest($1::text[]) name, to_regclass(name) id
      WHERE id = $2::oid OR id IN (SELECT pg_partition_ancestors($2::oid))`,
      [this.#options.tables, relationId],
    )
    await this.describe(matching.map(({ name }) => name))
  }

  /** The table of a relation, and the use of each of these columns. */
  find(
    relationId: number,
    names: readonly string[],
  ): { readonly table: Table; readonly uses: readonly ColumnUse[] } | undefined {
    const known = this.#known.get(this.#owners.get(relationId) ?? '')
    if (known === undefined) return undefined
    const { omitted = [], named = [] } = known.table.selection ?? {}
    const useOf = (name: string): ColumnUse => {
      const isCaptured = known.names.get(name)
      if (isCaptured !== undefined) return isCaptured ? 'keep' : 'omit'
      return omitted.length + named.length === 0 ? 'keep' : 'blank'
    }
    return { table: known.table, uses: names.map(useOf) }
  }

  /** Throws if the condition is not valid for the table. */
  async filterColumnsOf(table: Table, condition: string): Promise<readonly FilterColumn[]> {
    const columns = await filterCandidatesOf(this.#database, table)
    const key = JSON.stringify(columns)
    const last = this.#filterColumns.get(table.sqlName)
    if (last?.key === key) return last.used
    const used = await usedColumnsOf(this.#database, table, { condition, columns })
    this.#filterColumns.set(table.sqlName, { key, used })
    return used
  }

  async #rules(): Promise<readonly Rule[]> {
    if (!this.hasOptions) return []
    const rules = await this.#database.query<Rule>(rulesSql, [
      this.#given.map(([kind]) => kind),
      this.#given.map(([, text]) => text),
      this.#options.tables,
    ])
    const stray = rules.find(({ tables }) => tables.length === 0)
    if (stray === undefined) return rules
    const form = stray.kind === 'condition' ? 'TABLE' : 'TABLE.COLUMN'
    throw connectorError(
      `${stray.text} names none of the source's tables. Write it as ${form}, with a table of --table (tables)`,
    )
  }

  #select(
    described: DescribedTable,
    rules: readonly Rule[],
    publication: Publication | undefined,
  ): DescribedTable {
    const { id, sqlName } = described.table
    // A renamed table keeps what was left out of it.
    const known =
      this.#known.get(sqlName) ?? this.#known.values().find((one) => one.table.id === id)
    const before = known?.table
    const entry = publication?.entries.get(id)
    const of = (kind: Rule['kind']): Rule[] => rules.filter((rule) => rule.kind === kind)
    const conditions = of('condition').map(({ text }) => this.#options.where?.[text])
    if (conditions.length > 1)
      throw connectorError(`${sqlName} has several row filters. Combine them with AND`)
    const selection: SelectionRules = {
      included: of('included').map(({ column }) => column),
      excluded: of('excluded').map(({ column }) => column),
      condition: conditions[0],
      publishedNumbers: entry?.columnNumbers ?? undefined,
      publishedFilter: entry?.rowFilter ?? undefined,
      // An entry also disappears with DROP … CASCADE, which is no consent to publish everything.
      isRestricted:
        entry === undefined ? before?.selection?.isRestricted === true : isRestricted(entry),
    }
    // The columns of a recreated table have other numbers.
    const last =
      before?.id === id ? before.selection : before?.selection && { ...before.selection, named: [] }
    const table = {
      ...selectFrom(described.table, selection, last),
      ...(publication !== undefined && { publicationVersion: publication.version }),
    }
    checkColumns({ ...described, table }, selection)
    if (before !== undefined && this.#stored.has(before)) checkRenames(before, table, selection)
    this.#learn(
      table,
      table.columns.map(({ name }) => name),
      [...described.generatedColumns, ...selection.excluded],
    )
    return { ...described, table }
  }

  #learn(table: Table, captured: readonly string[], hidden: readonly string[]): void {
    const names = new Map(this.#known.get(table.sqlName)?.names)
    const { omitted = [], named = [] } = table.selection ?? {}
    // A name of the options that no captured column has is that of a column that was left out, or is gone.
    for (const { name } of named) if (!names.has(name)) names.set(name, false)
    for (const name of captured) names.set(name, true)
    for (const name of [...omitted.map((column) => column.name), ...hidden]) names.set(name, false)
    this.#known.set(table.sqlName, { table, names })
    for (const id of table.leafIds) this.#owners.set(id, table.sqlName)
  }
}

/** A restored database gives the number of a lost column to the next new one, which then looks like a renamed column. */
function checkRenames(stored: Table, now: Table, { included }: SelectionRules): void {
  for (const { name, number } of now.columns) {
    const listed = now.selection?.named.find((one) => one.number === number)?.name
    const isKnown = stored.columns.some((one) => one.number === number && one.name === name)
    if (listed !== undefined && !isKnown && !included.includes(name))
      throw connectorError(
        `the column ${name} of ${now.sqlName} has the position of ${listed}, which --include-column (includeColumns) lists, but the source has not seen a rename. If it was renamed, list ${name} instead. If a restore has lost it, start the source once without ${listed} in that option`,
      )
  }
}

function checkColumns(
  { table, generatedColumns }: DescribedTable,
  { included, excluded }: SelectionRules,
): void {
  const { sqlName, key, selection } = table
  const exists = (name: string): boolean =>
    selection?.named.some((one) => one.name === name) === true
  const unknown =
    included.find((name) => !exists(name)) ??
    excluded.find((name) => !exists(name) && !generatedColumns.includes(name))
  if (unknown !== undefined)
    throw connectorError(
      `${sqlName} has no column ${unknown} that can be captured. Correct --include-column (includeColumns) or --exclude-column (excludeColumns)`,
    )
  const omittedKey = selection?.omitted.find(({ name }) => key.includes(name))
  if (omittedKey !== undefined)
    throw connectorError(
      `the column ${omittedKey.name} of ${sqlName} is left out, but records need it as their key. Include it in the source's options and in the publication`,
    )
}
