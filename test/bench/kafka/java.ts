/**
 * Runs Java programs with Kafka's jars on the class path: Kafka's tools, and the single-file programs in this
 * directory.
 */
import { run, type ChildResult } from '../child.ts'
import { fetchKafka } from './fetch.ts'
import { jvmOptions } from './kafka-cluster.ts'

const limitSecondsDefault = 60

/** A running cluster that speaks the Kafka protocol, either Kafka or Sluice. */
export interface KafkaServer {
  readonly bootstrap: string
  readonly pids: readonly number[]
}

/** Runs one of Kafka's tools with the JVM options of its start scripts. */
export async function kafkaTool(
  name: string,
  args: readonly string[],
  limitSeconds: number = limitSecondsDefault,
): Promise<ChildResult> {
  return java([`org.apache.kafka.tools.${name}`, ...args], limitSeconds, `Kafka's ${name}`)
}

/** Compiles and runs a Java source file from this directory. */
export async function javaProgram(
  name: string,
  args: readonly string[],
  limitSeconds: number = limitSecondsDefault,
): Promise<ChildResult> {
  const path = new URL(`./${name}.java`, import.meta.url).pathname
  return java([path, ...args], limitSeconds, name)
}

async function java(
  args: readonly string[],
  limitSeconds: number,
  what: string,
): Promise<ChildResult> {
  return run('java', ['-Xmx512M', ...(await javaArguments()), ...args], { limitSeconds, what })
}

/** The JVM options and class path of a Kafka client. */
export async function javaArguments(): Promise<readonly string[]> {
  const { classPath, clientLogging } = await fetchKafka()
  return [...jvmOptions, `-Dlog4j2.configurationFile=${clientLogging}`, '-cp', classPath]
}
