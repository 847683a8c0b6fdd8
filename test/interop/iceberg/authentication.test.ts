/** DuckDB, pyiceberg and Spark on a cluster with SASL and ACLs, connected with the lines of `sluice table describe`. */
import { execFileSync } from 'node:child_process'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Client } from '../../../src/app/sdk/index.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../../processes/temporary-cluster.ts'
import { waitForMetadata } from '../../processes/wait-for-metadata.ts'
import { canRunPythonReaders, queryDuckdb, runWithReaders } from './python-readers.ts'
import { canRunSpark, sparkSql } from './spark.ts'
import { setupOf, snippetsOf } from './table-access.ts'

const password = 'p&ss+w=rd'
/** A dot in a name must not be taken for a namespace. */
const table = 'shop.orders'
const denied = /User:viewer .*read/

describe.runIf(canRunPythonReaders())('with SASL and ACLs', () => {
  let running: TemporaryCluster
  /** `ann` may read the topic, and `viewer` may only describe it. */
  let snippets: Record<'ann' | 'viewer', Awaited<ReturnType<typeof snippetsOf>>>

  beforeAll(async () => {
    const set = [
      longFetchTimeout,
      'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
      `sasl.jaas.config=ScramLoginModule required username="admin" password="${password}";`,
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users=User:admin',
    ]
    running = await startTemporaryCluster({ nodeCount: 1, set })
    const { bootstrap } = running
    const sasl = { username: 'admin', password }
    await using client = new Client({ bootstrap, sasl, requestTimeoutMs: 60_000 })
    const { admin } = client
    const config = { 'sluice.iceberg.mode': 'string' }
    for (const name of [table, 'empty']) await admin.createTopic(name, { partitions: 2, config })
    await client.producer().send(table, { value: 'marked' })
    for (const name of [table, 'empty']) await admin.tables.flush(name)
    for (const [user, operation] of [
      ['ann', 'read'],
      ['viewer', 'describe'],
    ] as const) {
      await admin.users.set(user, password)
      const principal = `User:${user}`
      await admin.acls.add([
        { principal, operation, resourceType: 'topic', name: '*' },
        { principal, operation: 'describe-configs', resourceType: 'cluster', name: '*' },
      ])
    }
    await waitForMetadata(client)
    snippets = {
      ann: await snippetsOf(table, { bootstrap, user: 'ann', password }),
      viewer: await snippetsOf(table, { bootstrap, user: 'viewer', password }),
    }
  })

  afterAll(async () => running[Symbol.asyncDispose]())

  test('DuckDB authenticates, lists and reads, but not without the password or the ACL', async () => {
    const { duckdb } = snippets.ann
    expect((await queryDuckdb(duckdb)).flat()).toContain('marked')
    const summary = `SELECT (SELECT count(*) FROM sluice.topics.empty), (SELECT count(*) FROM (SHOW ALL TABLES))`
    expect(await queryDuckdb(setupOf(duckdb) + summary)).toEqual([['0', '2']])
    await expect(queryDuckdb(duckdb.replace(password, 'wrong'))).rejects.toThrow(
      /401|invalid_client/,
    )
    await expect(queryDuckdb(snippets.viewer.duckdb)).rejects.toThrow(/403|Forbidden/)
  })

  test('pyiceberg authenticates with a password or a token, but not without the ACL', async () => {
    const { pyiceberg } = snippets.ann
    const withToken = pyiceberg.replace(/auth=\{.*\}/, `credential="ann:${password}"`)
    const checks = `
assert catalog.list_namespaces() == [("topics",)] and catalog.list_namespaces("topics") == []
assert catalog.list_tables("topics") == [("topics", "empty"), ("topics", "${table}")]
assert catalog.table_exists("topics.empty") and not catalog.table_exists("topics.absent")
assert catalog.namespace_exists("topics") and not catalog.namespace_exists("other")
assert catalog.load_table("topics.empty").scan().to_arrow().num_rows == 0`
    const printed = await runWithReaders(['-c', `${pyiceberg}\n${withToken}${checks}`])
    expect(printed.match(/"marked"/g)).toHaveLength(2)
    await expect(runWithReaders(['-c', snippets.viewer.pyiceberg])).rejects.toThrow(denied)
  })

  test.runIf(canRunSpark())(
    'Spark authenticates with a password or a token, but not without the ACL, and cannot write',
    async () => {
      /** The settings of a command line, for a catalog with another name. */
      const confOf = (line: string, catalog: string): Record<string, string> => {
        const printing = line
          .replace('spark-sql', `printf '%s\\n'`)
          .replaceAll(password, `'${password}'`)
        const words = execFileSync('sh', ['-c', printing], { encoding: 'utf8' })
        const settings = words.matchAll(/^spark\.sql\.catalog\.sluice([^=]*)=(.*)$/gm)
        return Object.fromEntries(
          Array.from(settings, ([, key = '', value = '']) => [
            `spark.sql.catalog.${catalog}${key}`,
            value,
          ]),
        )
      }
      const { spark } = snippets.ann
      const query = /-e '(.*)'$/.exec(spark)?.[1] ?? ''
      const name = `sluice.topics.\`${table}\``
      const results = await sparkSql(
        [
          query,
          query.replace('sluice.', 'token.'),
          query.replace('sluice.', 'viewer.'),
          `SELECT sum(record_count) AS count FROM ${name}.files`,
          'SHOW TABLES IN sluice.topics',
          `DROP TABLE ${name}`,
        ],
        {
          ...confOf(spark, 'sluice'),
          ...confOf(snippets.viewer.spark, 'viewer'),
          ...confOf(spark.replaceAll(/^.*rest\.auth.*\n/gm, ''), 'token'),
          'spark.sql.catalog.token.credential': `ann:${password}`,
        },
      )
      expect(results).toMatchObject([
        { rows: [{ value: 'marked' }] },
        { rows: [{ value: 'marked' }] },
        { error: expect.stringMatching(denied) as unknown },
        { rows: [{ count: 1 }] },
        { rows: [{ tableName: 'empty' }, { tableName: table }] },
        { error: expect.stringContaining('does not support') as unknown },
      ])
    },
  )
})
