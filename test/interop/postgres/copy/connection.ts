/** A connection of the test itself, which is opened again after a crash. Its settings fix the text of values. */
import { Client } from 'pg'

const settings = {
  DateStyle: 'ISO,YMD',
  TimeZone: 'UTC',
  IntervalStyle: 'postgres',
  extra_float_digits: '3',
  bytea_output: 'hex',
  array_nulls: 'on',
  standard_conforming_strings: 'on',
  default_transaction_isolation: 'read\\ committed',
  search_path: 'public',
  jit: 'off',
  statement_timeout: '120s',
}

export class Connection {
  readonly #urlOf: () => string
  #client: Client | undefined

  constructor(urlOf: () => string) {
    this.#urlOf = urlOf
  }

  /** Returns the first column, or nothing for several statements. */
  async query<T = string>(text: string, values: readonly unknown[] = []): Promise<readonly T[]> {
    if (this.#client === undefined) {
      const options = Object.entries(settings).map(([name, value]) => `-c ${name}=${value}`)
      this.#client = new Client({
        connectionString: this.#urlOf(),
        options: options.join(' '),
        application_name: 'test',
      })
      await this.#client.on('error', () => undefined).connect()
    }
    const query = { text, values: [...values], rowMode: 'array' } as const
    const result = await this.#client.query<[T]>(query)
    return 'rows' in Object(result) ? result.rows.map(([first]) => first) : []
  }

  async close(): Promise<void> {
    await this.#client?.end()
    this.#client = undefined
  }
}

export function sqlStateOf(error: unknown): string {
  return String(Reflect.get(Object(error), 'code'))
}
