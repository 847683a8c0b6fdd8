/** Compiles and starts the Java side of an application. */
import { readFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { outputOf } from '../external-programs.ts'
import { mavenJars } from '../maven.ts'
import { type Environment } from './application.ts'

export const log4j = 'org.apache.logging.log4j:log4j-slf4j-impl:2.26.1'

/** A run is too short for optimizing JIT compilation to pay off. */
const shortLived = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xmx1G']

export interface JavaProgram {
  readonly libraries: readonly string[]
  /** A class in `libraries`, or, without a package, the name of a source file in this directory. */
  readonly mainClass: string
  readonly args: readonly string[]
  /** The packages of `java.base` that the program accesses by reflection. */
  readonly opens?: readonly string[]
  /** Default: those for a short run. */
  readonly jvmOptions?: readonly string[] | undefined
}

export async function startJvm(
  { dir, spawn }: Pick<Environment, 'dir' | 'spawn'>,
  { libraries, mainClass, args, opens = [], jvmOptions = shortLived }: JavaProgram,
): Promise<void> {
  const classes = join(dir, 'classes')
  const classPath = ['-cp', [classes, join(await mavenJars(libraries), '*')].join(delimiter)]
  if (!mainClass.includes('.')) {
    const options = [...shortLived.map((option) => `-J${option}`), '-proc:none', '-d', classes]
    const source = pathOf(`${mainClass}.java`)
    await outputOf('javac', [...options, ...classPath, source], { limitMs: 300_000 })
  }
  spawn('application', [
    'java',
    ...jvmOptions,
    ...opens.map((name) => `--add-opens=java.base/${name}=ALL-UNNAMED`),
    `-Djava.io.tmpdir=${dir}`,
    `-Dlog4j2.configurationFile=${pathOf('log4j2.properties')}`,
    ...classPath,
    mainClass,
    ...args,
  ])
}

/** Throws unless the application has printed this line. */
export async function assertPrinted({ dir }: Environment, line: string): Promise<void> {
  const log = await readFile(join(dir, 'application.log'), 'utf8')
  if (!log.split('\n').includes(line)) throw new Error(`the application did not print '${line}'`)
}

function pathOf(name: string): string {
  return fileURLToPath(new URL(name, import.meta.url))
}
