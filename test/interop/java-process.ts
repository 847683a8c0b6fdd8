/** Starts a Java program with Kafka's jars on its class path. The process is killed when it is disposed. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { fetchKafka } from '../bench/kafka/fetch.ts'

export interface JavaProcess extends Disposable {
  readonly child: ChildProcessWithoutNullStreams
  readonly stdout: () => string
}

/** These programs run for about a minute, so optimizing JIT compilation would cost more than it saves. */
const shortLived = ['-Xmx384M', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC']

export async function startJava(args: readonly string[]): Promise<JavaProcess> {
  const { classPath, clientLogging } = await fetchKafka()
  const logging = `-Dlog4j2.configurationFile=${clientLogging}`
  const child = spawn('java', [...shortLived, logging, '-cp', classPath, ...args])
  let stdout = ''
  child.stdout.on('data', (chunk: Buffer) => (stdout += chunk.toString()))
  child.stderr.pipe(process.stderr, { end: false })
  return { child, stdout: () => stdout, [Symbol.dispose]: () => child.kill('SIGKILL') }
}
