/** The application that uses the source's database. One of its transactions may stay open, or prepared, while others commit. */
import { type Random } from '../../../../src/base/random.ts'
import { Connection, sqlStateOf } from './connection.ts'
import { pick, type Schema, type Table } from './schema.ts'
import { drawChange, drawInsert, type Migration, migrations } from './workload.ts'

export interface ApplicationOptions {
  readonly random: Random
  readonly urlOf: () => string
  readonly log: (line: string) => void
  /** Only Debezium's envelope can express an update or a delete without a key. */
  readonly canChangeKeyless: boolean
}

/** What DDL does to a table, as far as the catalog shows it. */
type Effect = 'columns' | 'file' | 'values'

function effectOf(kind: string, before: Table, { sql, table }: Migration): Effect {
  if (kind === 'truncate' || kind === 'vacuum') return 'file'
  // Such a name may have been another column's, and a record cannot tell a default of JSON's null from SQL's.
  const hasUsedName = table.columns.some(
    ({ name }) => /^c\d$/.test(name) && before.columns.every((old) => old.name !== name),
  )
  const keepsValues = ['add', 'add with a constant', 'drop', 'rename'].includes(kind)
  return keepsValues && !hasUsedName && !/DEFAULT.*json/s.test(sql) ? 'columns' : 'values'
}

export class Application {
  schema: Schema
  readonly #options: ApplicationOptions
  readonly #main: Connection
  readonly #other: Connection
  readonly #keylessEffects = new Set<Effect>()
  #slow: 'open' | 'prepared' | undefined

  constructor(schema: Schema, options: ApplicationOptions) {
    this.schema = schema
    this.#options = options
    this.#main = new Connection(options.urlOf)
    this.#other = new Connection(options.urlOf)
  }

  /** Whether recent DDL may have changed the rows of a table without a key, which no record can replace. */
  get mayHaveRewrittenKeyless(): boolean {
    return this.#keylessEffects.has('values') || this.#keylessEffects.size > 1
  }

  /** The source has seen all DDL so far. */
  forgetDdl(): void {
    this.#keylessEffects.clear()
  }

  /** Commits at most one transaction, so that the caller sees every state. */
  async act(step: number, hasDdl: boolean): Promise<void> {
    const { random } = this.#options
    const isMigration = hasDdl && random.chance(0.12)
    if (this.#slow !== undefined && (isMigration || random.chance(0.15))) await this.endSlow()
    else if (isMigration) await this.#migrate(step)
    else if (this.#slow === undefined && random.chance(0.08)) await this.#beginSlow()
    else {
      await this.#run(this.#main, 'BEGIN')
      if (random.chance(0.3)) await this.#run(this.#main, 'SET LOCAL synchronous_commit = off')
      await this.#change(this.#main)
      await this.#run(this.#main, random.chance(0.05) ? 'ROLLBACK' : 'COMMIT')
    }
  }

  async endSlow(): Promise<void> {
    if (this.#slow === undefined) return
    const end = this.#options.random.chance(0.1) ? 'ROLLBACK' : 'COMMIT'
    await this.#run(this.#other, this.#slow === 'open' ? end : `${end} PREPARED 'slow'`)
    this.#slow = undefined
  }

  /** Only a prepared transaction outlives the connections. */
  async disconnect(): Promise<void> {
    await Promise.all([this.#main.close(), this.#other.close()])
    if (this.#slow === 'open') this.#slow = undefined
  }

  async #beginSlow(): Promise<void> {
    await this.#run(this.#other, 'BEGIN')
    await this.#change(this.#other)
    this.#slow = this.#options.random.chance(0.3) ? 'prepared' : 'open'
    if (this.#slow === 'prepared') await this.#run(this.#other, "PREPARE TRANSACTION 'slow'")
  }

  /** Several statements of DDL and changes are one transaction, as in a migration tool. */
  async #migrate(step: number): Promise<void> {
    const { random, canChangeKeyless } = this.#options
    let left = 1 + random.below(3)
    let isOpen = false
    while (left > 0) {
      const table = pick(random, this.schema)
      const kind = pick(random, Object.keys(migrations))
      const isKeyless = table.key.length === 0
      if (isKeyless && kind === 'truncate' && !canChangeKeyless) continue
      const migration = migrations[kind]?.(random, table, step * 10 + left)
      if (migration === undefined || (kind === 'vacuum' && isOpen)) continue
      if (isKeyless) this.#keylessEffects.add(effectOf(kind, table, migration))
      if (kind === 'vacuum') return this.#run(this.#main, migration.sql)
      if (!isOpen) await this.#run(this.#main, 'BEGIN')
      isOpen = true
      if (random.chance(0.3)) await this.#change(this.#main, table)
      await this.#run(this.#main, migration.sql)
      this.schema = this.schema.map((one) => (one === table ? migration.table : one))
      if (random.chance(0.3)) await this.#change(this.#main, migration.table)
      left -= 1
    }
    return this.#run(this.#main, 'COMMIT')
  }

  /** Throws if a statement fails for another reason than the application's own constraints and locks. */
  async #change(connection: Connection, only?: Table): Promise<void> {
    const { random, canChangeKeyless, log } = this.#options
    const isBeside = this.#slow !== undefined
    if (isBeside) await connection.query("SET LOCAL lock_timeout = '20ms'")
    for (let left = 1 + random.below(5); left > 0; left--) {
      const table = only ?? pick(random, this.schema)
      const draw = table.key.length > 0 || canChangeKeyless ? drawChange : drawInsert
      const sql = draw(random, this.schema, table)
      try {
        await this.#run(connection, `SAVEPOINT one; ${sql}`)
      } catch (error) {
        const state = sqlStateOf(error)
        if (!state.startsWith('23') && !(isBeside && state === '55P03')) throw error
        log(`rolled back, because of ${state}`)
        await connection.query('ROLLBACK TO one')
      }
    }
  }

  async #run(connection: Connection, sql: string): Promise<void> {
    this.#options.log(`${connection === this.#other ? '(slow) ' : ''}${sql.slice(0, 1500)}`)
    await connection.query(sql)
  }
}
