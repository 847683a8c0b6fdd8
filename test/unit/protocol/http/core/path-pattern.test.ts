/** Tests how a route's names are taken from the query, and that the OpenAPI document works under a path prefix. */
import { expect, test } from 'vitest'
import { openApiDocument } from '../../../../../src/protocol/http/core/openapi.ts'
import { takeNamesFromQuery } from '../../../../../src/protocol/http/core/path-pattern.ts'

test.each([
  ['-', 'path.group=a%2Fb&dryRun=true', 'a/b', 'dryRun=true'],
  ['-', 'path.group=..', '..', ''],
  ['-', 'path.group=-', '-', ''],
  ['-', '', '-', ''],
  // Anything else stays in the query, where the JSON API rejects it.
  ['-', 'path.group=', '-', 'path.group='],
  ['-', 'path.topic=a', '-', 'path.topic=a'],
  ['billing', 'path.group=other', 'billing', 'path.group=other'],
])('/groups/%s?%s names the group %s', (inPath, search, group, rest) => {
  const { params, query } = takeNamesFromQuery({ group: inPath }, [...new URLSearchParams(search)])
  expect([params, new URLSearchParams(query).toString()]).toEqual([{ group }, rest])
})

test.each(['', '/tools/sluice'])('the OpenAPI server URL keeps the prefix "%s"', (prefix) => {
  const { servers } = openApiDocument() as { servers: { url: string }[] }
  const api = `http://localhost${prefix}/api/v1`
  expect(servers.map(({ url }) => new URL(url, `${api}/openapi.json`).href)).toEqual([api])
})
