/** A private PostgreSQL server that stops when the current test ends. */
import { onTestFinished } from 'vitest'
import { type Postgres, startTemporaryPostgres } from './apps/postgres.ts'

export async function startTestPostgres(): Promise<Postgres> {
  const postgres = await startTemporaryPostgres()
  onTestFinished(postgres.stop)
  return postgres
}
