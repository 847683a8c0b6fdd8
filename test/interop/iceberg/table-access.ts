/** Connects readers to a table with the lines that `sluice table describe` prints, with their placeholders filled in. */
import { expect } from 'vitest'
import { type QueryEngine } from '../../../src/features/tables/admin/table-snippets.ts'
import { sluice } from '../../processes/command.ts'
import { s3Credentials } from '../../processes/s3-server.ts'

export interface Caller {
  readonly bootstrap: string
  readonly user?: string
  readonly password?: string
}

export async function snippetsOf(
  table: string,
  { bootstrap, user, password = '' }: Caller,
): Promise<Readonly<Record<QueryEngine, string>>> {
  const env = user === undefined ? {} : { SLUICE_USER: user, SLUICE_PASSWORD: password }
  const args = ['table', 'describe', table, '--json', '--bootstrap', bootstrap]
  const { status, stdout, stderr } = await sluice(args, { env })
  expect(status, stderr).toBe(0)
  const filled = stdout
    .replaceAll('PASSWORD', password)
    .replaceAll('SECRET_ACCESS_KEY', s3Credentials.AWS_SECRET_ACCESS_KEY)
    .replaceAll('ACCESS_KEY_ID', s3Credentials.AWS_ACCESS_KEY_ID)
  return (JSON.parse(filled) as { snippets: Record<QueryEngine, string> }).snippets
}

/** A snippet without its sample query, which is its last line. */
export function setupOf(snippet: string): string {
  return snippet.slice(0, snippet.lastIndexOf('\n') + 1)
}
