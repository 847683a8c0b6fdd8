/** A private PostgreSQL server that stops when the current test ends. */
import { onTestFinished } from 'vitest'
import { type Postgres, type PostgresOptions, startTemporaryPostgres } from './apps/postgres.ts'

export async function startTestPostgres(options: PostgresOptions = {}): Promise<Postgres> {
  const postgres = await startTemporaryPostgres(options)
  onTestFinished(postgres.stop)
  return postgres
}
