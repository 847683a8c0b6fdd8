/** The lines that connect query engines to a table. `test/interop/iceberg` runs them in the engines. */
import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import {
  parseCatalogUrl,
  tableSnippets,
} from '../../../../../src/features/tables/admin/table-snippets.ts'

const text = `a'b"c\`d$(echo e)\\`
const table = {
  name: text,
  user: text,
  region: text,
  location: 's3://bucket/table',
  catalogUrl: "http://host:7080/it's/iceberg",
  endpoint: 'http://store:9000/',
}

test('names stay text in DuckDB', () => {
  expect(tableSnippets(table).duckdb.split('\n')).toEqual([
    `CREATE SECRET (TYPE s3, KEY_ID 'ACCESS_KEY_ID', SECRET 'SECRET_ACCESS_KEY', REGION 'a''b"c\`d$(echo e)\\', ENDPOINT 'store:9000', URL_STYLE 'path', USE_SSL false);`,
    expect.stringContaining(
      `ENDPOINT 'http://host:7080/it''s/iceberg', CLIENT_ID 'a''b"c\`d$(echo e)\\', `,
    ),
    `SELECT * FROM sluice.topics."a'b""c\`d$(echo e)\\" LIMIT 10;`,
  ])
})

test('names stay text in the shell and in Spark SQL', () => {
  const line = tableSnippets(table).spark.replace('spark-sql', `printf '%s\\n'`)
  const words = execFileSync('sh', ['-c', line], { encoding: 'utf8' }).trim().split('\n')
  expect(words).toContain(`spark.sql.catalog.sluice.uri=${table.catalogUrl}`)
  expect(words).toContain(`spark.sql.catalog.sluice.rest.auth.basic.username=${text}`)
  expect(words.at(-1)).toBe('SELECT * FROM sluice.topics.`a\'b"c``d$(echo e)\\` LIMIT 10')
})

test('names stay text in Python', () => {
  expect(tableSnippets(table).pyiceberg).toContain(`("topics", "a'b\\"c\`d$(echo e)\\\\")`)
})

test('a catalog URL is normalized', () => {
  expect(parseCatalogUrl('HTTP://Host:7080/a b\n/iceberg/', 'x')).toBe(
    'http://host:7080/a%20b/iceberg',
  )
})

test.each(['', 'host:7080', 'file:///iceberg', 'http://ann:secret@host/', 'http://host/?secret'])(
  'the catalog URL %j is rejected without being repeated',
  (url) => {
    expect(() => parseCatalogUrl(url, '--catalog')).toThrow(/^--catalog takes a URL(?!.*secret)/)
  },
)
