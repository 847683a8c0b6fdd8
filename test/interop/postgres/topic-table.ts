/** Compares a source's topic with the result of a query, which may run on any server. */
import { expect } from 'vitest'
import { type Postgres } from '../apps/postgres.ts'
import { type Instance, type Pipeline, polling } from './pipeline.ts'

/** Waits until the last values of the topic's keys are the query's rows, which have an integer `id`. */
export async function expectTopic(
  db: Pipeline,
  query: string,
  server: Postgres = db.servers.postgres,
): Promise<void> {
  const sql = `SELECT coalesce(jsonb_agg(each ORDER BY id), '[]') FROM (${query}) each`
  const rows: unknown = JSON.parse((await server.query(sql, db.name)).join(''))
  const latestRows = async (): Promise<unknown[]> =>
    Object.values(await db.history())
      .flatMap((values) => (values.at(-1) as { id: number } | null) ?? [])
      .toSorted((a, b) => a.id - b.id)
  await expect.poll(latestRows, polling).toEqual(rows)
}

/** The error with which a source has stopped, or has stopped a table. */
export async function problemOf(source: Instance): Promise<string> {
  await expect.poll(() => source.status()?.error ?? '', polling).not.toBe('')
  const problem = source.status()?.error ?? ''
  await source.stop()
  return problem
}
