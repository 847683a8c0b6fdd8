/** A URL leads a connector to the server, user and encryption to which it leads `psql`, and no server default changes a value. */
import { copyFile, mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { Database } from '../../../src/features/postgres/sdk/database.ts'
import { createCa } from '../../../src/host/tls/issue.ts'
import { freePort } from '../../processes/free-port.ts'
import { hasNewestPostgres, startTemporaryPostgres } from '../apps/postgres.ts'
import { outputOf } from '../external-programs.ts'
import { isInterop } from './pipeline.ts'

type Server = Awaited<ReturnType<typeof startTemporaryPostgres>>

const sessionSql = `SELECT concat_ws(' ', current_setting('port'), current_user, current_database(), ssl, client_dn, version,
  current_setting('work_mem'), substring(current_setting('application_name') FROM '^my.*')) AS session FROM pg_stat_ssl WHERE pid = pg_backend_pid()`

const rules = `local all all trust
  host replication postgres all trust
  hostssl all tls_only all trust
  hostnossl all plain_only all trust
  host all scram all scram-sha-256
  host all clear all password
  hostssl certified postgres all cert
  host postgres,frozen postgres all trust`

async function open(database: string): Promise<Database> {
  const opened = await Database.open(
    { name: 'test', database },
    'control',
    AbortSignal.timeout(60_000),
  )
  onTestFinished(async () => opened.close())
  return opened
}

describe.runIf(isInterop && hasNewestPostgres())('a connection to PostgreSQL', () => {
  let secure: Server
  let plain: Server
  let words: Record<string, string | number>
  const filled = (text: string): string =>
    text.replaceAll(/<(\w+)>/g, (_, word: string) => String(words[word]))

  beforeAll(async () => {
    secure = await startTemporaryPostgres({ version: 'newest', hasTls: true })
    plain = await startTemporaryPostgres({ version: 'newest' })
    const dir = secure.dataDir
    for (const server of [secure, plain]) {
      await server.execute(`CREATE USER tls_only; CREATE USER plain_only; CREATE USER scram PASSWORD 'a+b:c@'; CREATE USER clear PASSWORD 'word';
        CREATE DATABASE certified; CREATE DATABASE frozen`)
      await writeFile(join(server.dataDir, 'pg_hba.conf'), rules)
    }
    await secure.execute('ALTER DATABASE frozen SET default_transaction_read_only = on')
    await secure.crash(`--unix_socket_directories=${dir}`)
    await plain.crash()
    const standby = await secure.startStandby()
    words = {
      tls: secure.port,
      plain: plain.port,
      standby: standby.port,
      closed: await freePort(),
      dir,
    }
    const otherCa = createCa({ name: 'other', nowMs: Date.now(), validMs: 86_400_000 })
    await mkdir(join(dir, 'home/.postgresql'), { recursive: true })
    await copyFile(join(dir, 'client.crt'), join(dir, 'own.crt'))
    for (const [name, text] of Object.entries({
      'other.crt': otherCa.certificate,
      'home/.postgresql/root.crt': otherCa.certificate,
      'own.key': await readFile(join(dir, 'client.key'), 'utf8'),
      passwords: '# comment\n*:1:*:scram:wrong\n127.0.0.1:*:postgres:scram:a+b\\:c@\n',
      services: filled(
        '[other]\nport=1\n[shop]\nhost=127.0.0.1\nport=<tls>\nuser=tls_only\ndbname=postgres\n',
      ),
    }))
      await writeFile(join(dir, name), text, { mode: 0o600 })
  })
  afterAll(async () => Promise.all([secure.stop(), plain.stop()]))
  beforeEach(() => {
    vi.stubEnv('HOME', secure.dataDir)
    return () => vi.unstubAllEnvs()
  })

  const tls = 'postgres@127.0.0.1:<tls>/postgres'
  const named = 'postgres@localhost:<tls>/postgres'
  const modes = ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full']
  const places = [
    tls,
    named,
    'postgres@127.0.0.1:<plain>/postgres',
    'tls_only@localhost:<tls>/postgres',
    'plain_only@localhost:<tls>/postgres',
  ]
  const scram = 'scram:a+b%3Ac%40@127.0.0.1'
  const cases: readonly (readonly [string, Record<string, string>?])[] = [
    ...places.flatMap((place) => [
      [place] as const,
      ...modes.flatMap((mode) =>
        ['', '&sslrootcert=<dir>/ca.crt', '&sslrootcert=<dir>/other.crt'].map(
          (root) => [`${place}?sslmode=${mode}${root}`] as const,
        ),
      ),
    ]),
    ...[
      `${tls}?ssl=true`,
      `${tls}?sslmode=no-verify`,
      `${tls}?sslmod=require`,
      `${tls}?sslrootcert=system`,
      `${tls}?sslmode=require&sslnegotiation=direct`,
      `${tls}?sslnegotiation=direct`,
      `${tls}?sslmode=require&ssl_max_protocol_version=TLSv1.2`,
      `${tls}?options=-c%20work_mem%3D9MB&application_name=my+app&connect_timeout=9`,
      `${tls}?port=<plain>&dbname=frozen`,
      `${tls}?require_auth=scram-sha-256`,
      `${tls}?require_auth=!password`,
      `${tls}?channel_binding=require`,
      `${named}?hostaddr=127.0.0.1&sslmode=verify-full&sslrootcert=<dir>/ca.crt`,
      'postgres@:<tls>/postgres?host=<dir>&sslmode=require',
      'postgres@127.0.0.1:<tls>/certified',
      'postgres@127.0.0.1:<tls>/certified?sslcert=<dir>/own.crt&sslkey=<dir>/own.key',
      'postgres@127.0.0.1:<tls>/certified?sslcert=<dir>/own.crt&sslkey=<dir>/own.key&sslcertmode=disable',
      `${scram}:<tls>/postgres?channel_binding=require`,
      `${scram}:<plain>/postgres?channel_binding=require`,
      `${scram}:<plain>/postgres?require_auth=scram-sha-256`,
      'scram@127.0.0.1:<tls>/postgres',
      'scram@127.0.0.1:<tls>/postgres?passfile=<dir>/passwords',
      'clear:word@127.0.0.1:<plain>/postgres',
      'clear:word@127.0.0.1:<tls>/postgres?require_auth=!password',
      'postgres@127.0.0.1:<closed>,127.0.0.1:<plain>,127.0.0.1:<tls>/postgres',
      'postgres@127.0.0.1:<standby>,127.0.0.1:<plain>/postgres?target_session_attrs=primary',
      'postgres@127.0.0.1:<standby>/postgres?target_session_attrs=read-write',
      'postgres@127.0.0.1:<tls>,127.0.0.1:<plain>/frozen?target_session_attrs=read-write',
      'postgres@127.0.0.1:<plain>,127.0.0.1:<tls>/frozen?target_session_attrs=read-only',
      'postgres@127.0.0.1:<plain>,127.0.0.1:<tls>/postgres?sslmode=require',
      'tls_only@127.0.0.1:<plain>,127.0.0.1:<tls>/postgres',
      'postgres@/postgres?host=127.0.0.1,localhost&port=<closed>,<tls>',
      'postgres@/postgres?host=127.0.0.1&port=<closed>,<tls>',
    ].map((url) => [url] as const),
    ['', { PGHOST: '127.0.0.1,127.0.0.1', PGPORT: '<closed>,<tls>', PGUSER: 'postgres' }],
    [
      tls,
      {
        PGSSLMODE: 'disable',
        PGOPTIONS: '-c work_mem=7MB',
        PGAPPNAME: 'mine',
        PGDATABASE: 'frozen',
      },
    ],
    [`${tls}?sslmode=require`, { PGSSLMODE: 'disable' }],
    [named, { PGSSLMODE: 'verify-full', PGSSLROOTCERT: '<dir>/ca.crt' }],
    [`${tls}?sslmode=require`, { HOME: '<dir>/home' }],
    ['scram@127.0.0.1:<tls>/postgres', { PGPASSWORD: 'a+b:c@' }],
    ['scram@127.0.0.1:<tls>/postgres', { PGPASSWORD: 'wrong', PGPASSFILE: '<dir>/passwords' }],
    [
      '?service=shop',
      {
        PGSERVICEFILE: '<dir>/services',
        PGUSER: 'postgres',
        PGHOST: '127.0.0.1',
        PGPORT: '<closed>',
      },
    ],
    [
      'postgres@127.0.0.1:<standby>,127.0.0.1:<tls>/postgres',
      { PGTARGETSESSIONATTRS: 'read-write' },
    ],
  ]

  test('agrees with psql', async () => {
    const expected: string[] = []
    const actual: string[] = []
    for (const [rest, environment = {}] of cases) {
      vi.unstubAllEnvs()
      for (const [name, value] of Object.entries({ HOME: '<dir>', ...environment }))
        vi.stubEnv(name, filled(value))
      const url = `postgres://${filled(rest)}`
      const printed = await outputOf(join(secure.bin, 'psql'), ['-XAtwc', sessionSql, url]).catch(
        () => 'fails',
      )
      const session = await open(url).then(
        async (database) => {
          const [row] = await database.query<{ session: string }>(sessionSql)
          await database.close()
          return row?.session
        },
        () => 'fails',
      )
      expected.push(`${rest} ${JSON.stringify(environment)}: ${printed.trim()}`)
      actual.push(`${rest} ${JSON.stringify(environment)}: ${session ?? ''}`)
    }
    expect(actual).toEqual(expected)
    expect(expected.filter((line) => !line.endsWith('fails')).length).toBeGreaterThan(
      cases.length / 3,
    )
  })

  test.each([
    ['postgres@127.0.0.1:<closed>/postgres', 'DATABASE_UNAVAILABLE', 'ECONNREFUSED'],
    ['postgres@127.0.0.1:<standby>/postgres', 'DATABASE_UNAVAILABLE', 'it is a standby'],
    [`${tls}?target_session_attrs=standby`, 'INVALID_ARGUMENT', 'read-write'],
    [`${tls}?sslmode=verify-full&sslrootcert=<dir>/ca.crt`, 'CONNECTOR_FAILED', 'Check sslmode'],
    [`${tls}?sslmode=require&sslrootcert=<dir>/other.crt`, 'CONNECTOR_FAILED', 'Check sslmode'],
    ['postgres@127.0.0.1:<plain>/postgres?sslmode=require', 'CONNECTOR_FAILED', 'Check sslmode'],
    ['scram:wrong@127.0.0.1:<tls>/postgres', 'CONNECTOR_FAILED', 'PGPASSWORD'],
  ])('reports %s as %s', async (rest, code, text) => {
    await expect(open(`postgres://${filled(rest)}`)).rejects.toMatchObject({
      code,
      message: expect.stringContaining(text) as unknown,
    })
  })

  // Linux routes 0.0.0.0 to the test's server on 127.0.0.1, but it is not a loopback address.
  test.runIf(process.platform === 'linux')(
    'sends a plain-text password beyond loopback only with TLS or sslmode=disable',
    async () => {
      const url = (port: string, query = ''): string =>
        filled(`postgres://clear:word@0.0.0.0:${port}/postgres${query}`)
      for (const query of ['', '?sslmode=allow', '?sslmode=prefer'])
        await expect(open(url('<plain>', query))).rejects.toThrow('add sslmode=disable')
      await open(url('<plain>', '?sslmode=disable'))
      await open(url('<tls>'))
      await open(filled('postgres://scram:a+b%3Ac%40@0.0.0.0:<plain>/postgres'))
    },
  )

  test("gives the same results whatever the database's defaults", async () => {
    const defaults = `transaction_timeout=900 array_nulls=off xmloption=document standard_conforming_strings=off quote_all_identifiers=on
      transform_null_equals=on default_transaction_isolation=serializable timezone_abbreviations=India lc_monetary=POSIX`
    const settings = defaults.split(/\s+/).map((one) => one.split('='))
    const sql = `SELECT pg_sleep(1), '{NULL}'::text[], 'a<b/>'::xml, '\\n' AS text, quote_ident('a'), 1 = NULL AS comparison,
      '2020-01-01 00:00 IST'::timestamptz, current_setting('transaction_isolation') AS isolation, current_setting('lc_monetary')`
    const expected = await (await open(plain.url())).query(sql)
    await plain.execute(
      settings.map(([name, value]) => `ALTER DATABASE frozen SET ${name} = '${value}';`).join(''),
    )
    expect(await (await open(plain.url('frozen'))).query(sql)).toEqual(expected)
  })
})
