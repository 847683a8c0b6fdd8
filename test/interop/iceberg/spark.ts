/** Runs SQL in a local Spark with Iceberg's runtime, which pip and Maven download once. */
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isInstalled, outputOf } from '../external-programs.ts'
import { mavenJars } from '../maven.ts'
import { installed } from '../registry/python-packages.ts'
import { canRunPythonReaders } from './python-readers.ts'

const program = `
import json, sys
from pyspark.sql import SparkSession
job = json.load(sys.stdin)
builder = SparkSession.builder.master('local[1]')
for name, value in job['conf'].items():
    builder = builder.config(name, value)
spark = builder.getOrCreate()
def run(statement):
    try:
        return {'rows': [json.loads(row) for row in spark.sql(statement).toJSON().collect()]}
    except Exception as error:
        return {'error': str(error)[:3000]}
print('\\n' + json.dumps([run(statement) for statement in job['statements']]))
spark.stop()
`

export interface SparkResult {
  /** As Spark prints them in JSON, without null fields. */
  readonly rows?: readonly Record<string, unknown>[]
  readonly error?: string
}

export function canRunSpark(): boolean {
  return canRunPythonReaders() && isInstalled('java', '-version') && isInstalled('mvn', '-version')
}

async function sparkPackages(): Promise<{ python: string; jars: string[] }> {
  const [python, directory] = await Promise.all([
    installed('pyspark-4.1.4', 'pyspark==4.1.4'),
    mavenJars([
      'org.apache.iceberg:iceberg-spark-runtime-4.1_2.13:1.12.0',
      // Spark's own Hadoop does not run on JDK 25.
      'org.apache.hadoop:hadoop-client-api:3.5.0',
      'org.apache.hadoop:hadoop-client-runtime:3.5.0',
    ]),
  ])
  const names = (await readdir(directory)).filter((name) => /^(iceberg|hadoop)-.*\.jar$/.test(name))
  return { python, jars: names.map((name) => join(directory, name)) }
}

/** Runs the statements in one session, which takes about 20 s to start. `conf` declares the catalogs. */
export async function sparkSql(
  statements: readonly string[],
  conf: Readonly<Record<string, string>>,
): Promise<readonly SparkResult[]> {
  const { python, jars } = await sparkPackages()
  const cwd = await mkdtemp(join(tmpdir(), 'sluice-spark-'))
  const defaults = {
    'spark.driver.extraClassPath': jars.join(':'),
    // Iceberg's vectorized reader needs `Unsafe`, which its Netty avoids on JDK 25 by default.
    'spark.driver.extraJavaOptions':
      '-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Dorg.apache.iceberg.shaded.io.netty.noUnsafe=false',
    'spark.ui.enabled': 'false',
    'spark.sql.shuffle.partitions': '1',
    'spark.sql.session.timeZone': 'UTC',
  }
  try {
    const output = await outputOf(
      'env',
      [`PYTHONPATH=${python}`, 'SPARK_LOCAL_IP=127.0.0.1', 'python3', '-c', program],
      {
        input: JSON.stringify({ statements, conf: { ...defaults, ...conf } }),
        cwd,
        limitMs: 280_000,
      },
    )
    return JSON.parse(output.trim().split('\n').at(-1) ?? '') as SparkResult[]
  } finally {
    await rm(cwd, { recursive: true, force: true })
  }
}
