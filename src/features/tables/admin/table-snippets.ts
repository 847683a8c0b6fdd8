/** Writes the lines that connect DuckDB, Spark and pyiceberg to an Iceberg table. Every name is quoted for its language. */
import { shellWord } from '../../../base/command-line.ts'
import { catalogNamespace } from '../core/catalog.ts'
import { CommandError } from '../../../app/operations/failure.ts'

export const queryEngines = ['duckdb', 'spark', 'pyiceberg'] as const
export type QueryEngine = (typeof queryEngines)[number]

/** The S3 settings of the brokers. An empty string means that one is not set. */
interface S3Address {
  readonly endpoint: string
  readonly region: string
}

export interface TableAccess extends S3Address {
  readonly name: string
  /** The table's directory, which distinguishes a bucket from a local directory. */
  readonly location: string
  readonly catalogUrl: string
  /** Set if the catalog requires authentication. */
  readonly user: string | undefined
}

/** A snippet never contains a secret. */
const password = 'PASSWORD'
const icebergVersion = '1.12.0'

export function tableSnippets(table: TableAccess): Readonly<Record<QueryEngine, string>> {
  return { duckdb: duckdb(table), spark: spark(table), pyiceberg: pyiceberg(table) }
}

/** Returns the URL in its normal form, which has no control characters. Throws `CommandError`. */
export function parseCatalogUrl(text: string, what: string): string {
  const url = URL.parse(text)
  const plain = url && url.origin + url.pathname
  if (plain === url?.href && /^https?:/.test(plain)) return plain.replace(/\/$/, '')
  const message = `${what} takes a URL such as http://HOST:7080/iceberg, without credentials or a query.`
  throw new CommandError('USAGE', message)
}

/** The catalog properties with which Iceberg's Java and Python libraries find the store. */
export function storeProperties({ endpoint, region }: S3Address): Readonly<Record<string, string>> {
  return {
    ...(endpoint !== '' && { 's3.endpoint': endpoint, 's3.path-style-access': 'true' }),
    ...(region !== '' && { 'client.region': region }),
  }
}

function duckdb(table: TableAccess): string {
  const { name, catalogUrl, user } = table
  const login =
    user === undefined
      ? `AUTHORIZATION_TYPE 'none'`
      : `CLIENT_ID ${quoted(user, "'")}, CLIENT_SECRET '${password}', OAUTH2_SERVER_URI ${quoted(`${catalogUrl}/v1/oauth/tokens`, "'")}`
  return [
    ...(isOnS3(table) ? [duckdbSecret(table)] : []),
    `ATTACH 'sluice' (TYPE iceberg, ENDPOINT ${quoted(catalogUrl, "'")}, ${login}${isOnS3(table) ? `, ACCESS_DELEGATION_MODE 'none'` : ''});`,
    `SELECT * FROM sluice.${catalogNamespace}.${quoted(name, '"')} LIMIT 10;`,
  ].join('\n')
}

/** DuckDB takes no store settings from a catalog that vends no credentials. */
function duckdbSecret({ endpoint, region }: S3Address): string {
  const url = URL.parse(endpoint)
  const options = [
    `TYPE s3, KEY_ID 'ACCESS_KEY_ID', SECRET 'SECRET_ACCESS_KEY'`,
    ...(region === '' ? [] : [`REGION ${quoted(region, "'")}`]),
    ...(url === null
      ? []
      : [
          `ENDPOINT ${quoted(url.host + url.pathname.replace(/\/$/, ''), "'")}`,
          `URL_STYLE 'path', USE_SSL ${url.protocol === 'https:'}`,
        ]),
  ]
  return `CREATE SECRET (${options.join(', ')});`
}

function spark(table: TableAccess): string {
  const { name, catalogUrl, user } = table
  const artifacts = [
    'iceberg-spark-runtime-3.5_2.12',
    ...(isOnS3(table) ? ['iceberg-aws-bundle'] : []),
  ]
  const properties = {
    '': 'org.apache.iceberg.spark.SparkCatalog',
    '.type': 'rest',
    '.uri': catalogUrl,
    ...(user !== undefined && {
      '.rest.auth.type': 'basic',
      '.rest.auth.basic.username': user,
      '.rest.auth.basic.password': password,
    }),
  }
  const packages = artifacts.map((artifact) => `org.apache.iceberg:${artifact}:${icebergVersion}`)
  return [
    `spark-sql --packages ${packages.join(',')}`,
    ...Object.entries(properties).map(
      ([key, value]) => `--conf ${shellWord(`spark.sql.catalog.sluice${key}=${value}`)}`,
    ),
    `-e ${shellWord(`SELECT * FROM sluice.${catalogNamespace}.${quoted(name, '`')} LIMIT 10`)}`,
  ].join(' \\\n  ')
}

/** A JSON string is also a Python string. */
function pyiceberg({ name, catalogUrl, user }: TableAccess): string {
  const login =
    user === undefined
      ? ''
      : `, auth={"type": "basic", "basic": {"username": ${JSON.stringify(user)}, "password": "${password}"}}`
  return [
    'from pyiceberg.catalog import load_catalog',
    `catalog = load_catalog("sluice", type="rest", uri=${JSON.stringify(catalogUrl)}${login})`,
    `table = catalog.load_table(("${catalogNamespace}", ${JSON.stringify(name)}))`,
    'print(table.scan(limit=10).to_arrow())',
  ].join('\n')
}

function isOnS3({ location }: TableAccess): boolean {
  return location.startsWith('s3:')
}

/** A SQL string or identifier. */
function quoted(text: string, quote: "'" | '"' | '`'): string {
  return quote + text.replaceAll(quote, quote + quote) + quote
}
