/** The oracle. PostgreSQL computes a digest of each table, and the target must only ever have digests that the source had together. */
import { type Connection, sqlStateOf } from './connection.ts'

/** What a copy must have of a table. */
export interface View {
  readonly name: string
  /** A condition in SQL. */
  readonly rows?: string
  readonly omitted?: string
}

interface Selection extends View {
  readonly columns: string
}

/** The column names, row count and hash of each table. */
type State = readonly string[]

const columnsSql = `SELECT coalesce((SELECT string_agg(quote_ident(attname), ', ' ORDER BY attname) FROM pg_attribute
    WHERE attrelid = to_regclass(name) AND attnum > 0 AND NOT attisdropped AND attgenerated = '' AND attname <> omitted), '')
  FROM unnest($1::text[], $2::text[]) given (name, omitted)`

async function selectionsOf(database: Connection, views: readonly View[]): Promise<Selection[]> {
  const columns = await database.query(columnsSql, [
    views.map(({ name }) => name),
    views.map(({ omitted = '' }) => omitted),
  ])
  return views.map((view, at) => ({ ...view, columns: columns[at] ?? '' }))
}

function rowsSql({ name, columns, rows = 'true' }: Selection): string {
  return `SELECT ROW(${columns})::text AS line FROM ${name} WHERE ${rows}`
}

async function stateOf(database: Connection, selections: readonly Selection[]): Promise<State> {
  const digests = selections.map(
    (one) =>
      `(SELECT count(*) || ' rows ' || coalesce(sum(hashtextextended(line, 0)), 0) FROM (${rowsSql(one)}) lines)`,
  )
  const all = await database.query(`SELECT unnest(ARRAY[${digests.join()}])`)
  return selections.map(({ columns }, at) => `(${columns}) ${all[at] ?? ''}`)
}

/** The target has locked a table, or still lacks a table or a column. */
const notReady = ['55P03', '42P01', '42703', '3F000']

export class States {
  readonly #source: Connection
  readonly #target: Connection
  readonly #views: readonly View[]
  readonly #isByTransaction: boolean
  readonly #states: { readonly step: number; readonly state: State }[] = []
  #selections: readonly Selection[] = []
  /** The index of the earliest state that the target may have. It may be empty while this is negative. */
  #reached = -1

  /** Sinks of single topics only converge, and keep the columns that the source has dropped. */
  constructor(
    { source, target }: Readonly<Record<'source' | 'target', Connection>>,
    views: readonly View[],
    isByTransaction: boolean,
  ) {
    this.#source = source
    this.#target = target
    this.#views = views
    this.#isByTransaction = isByTransaction
  }

  /** Must follow each commit of the source, before the next sample. */
  async record(step: number): Promise<void> {
    this.#selections = await selectionsOf(this.#source, this.#views)
    this.#states.push({ step, state: await stateOf(this.#source, this.#selections) })
  }

  /** The target was restored, or has lost commits that it had not flushed. */
  allowEarlier(): void {
    this.#reached = -1
  }

  /** Returns the step whose state the target has, if any. Throws if the source never had it, or had it only before the last sample's. */
  async sample(): Promise<{ readonly step: number; readonly isLatest: boolean } | undefined> {
    const state = await this.#readTarget()
    if (state === undefined) return undefined
    const matches = (at: number): boolean => this.#states[at]?.state.join() === state.join()
    const found = this.#states.findIndex((_, at) => at >= this.#reached && matches(at))
    const step = this.#states[found]?.step
    if (step !== undefined) {
      this.#reached = found
      return { step, isLatest: matches(this.#states.length - 1) }
    }
    const isEmpty = this.#reached < 0 && state.every((digest) => digest.endsWith(' 0 rows 0'))
    if (isEmpty || !this.#isByTransaction) return undefined
    const tables = state.map((digest, at) => {
      const steps = this.#states.filter((one) => one.state[at] === digest).map((one) => one.step)
      return `${this.#views[at]?.name ?? ''} ${digest}: ${steps.length === 0 ? 'no step' : `steps ${[...new Set(steps)].join()}`}`
    })
    throw new Error(
      `the target has a state that the source has not had since step ${this.#states[this.#reached]?.step ?? 0}:\n${tables.join('\n')}`,
    )
  }

  /** Some rows that only one side has now. */
  async differences(): Promise<string> {
    const lines: string[] = []
    for (const [at, theirs] of (await this.#targetSelections()).entries()) {
      const ours = this.#selections[at] ?? theirs
      const source = new Set(await this.#source.query(rowsSql(ours)))
      const target = new Set(await this.#target.query(rowsSql(theirs)).catch(() => []))
      const some = (side: string, only: readonly string[], { columns }: Selection): string[] =>
        only.length === 0
          ? []
          : [
              `${only.length} rows only in the ${side}'s ${ours.name} (${columns})`,
              ...only.toSorted().slice(0, 3),
            ]
      lines.push(
        ...some(
          'source',
          [...source].filter((row) => !target.has(row)),
          ours,
        ),
        ...some(
          'target',
          [...target].filter((row) => !source.has(row)),
          theirs,
        ),
      )
    }
    return lines
      .map((line) => line.replaceAll(/([\da-f]{8})[\da-f", ]{200,}/g, '$1…').slice(0, 600))
      .join('\n')
  }

  async #targetSelections(): Promise<readonly Selection[]> {
    const selections = this.#isByTransaction
      ? await selectionsOf(this.#target, this.#views)
      : this.#selections
    return selections.map(({ name, columns }) => ({ name, columns }))
  }

  async #readTarget(): Promise<State | undefined> {
    // The locks precede the snapshot, because a rewritten table looks empty in an older one.
    const names = this.#views.map(({ name }) => name).join()
    try {
      await this.#target.query(
        `BEGIN ISOLATION LEVEL REPEATABLE READ; LOCK ${names} IN ACCESS SHARE MODE NOWAIT`,
      )
      return await stateOf(this.#target, await this.#targetSelections())
    } catch (error) {
      if (notReady.includes(sqlStateOf(error))) return undefined
      throw error
    } finally {
      await this.#target.query('ROLLBACK')
    }
  }
}
