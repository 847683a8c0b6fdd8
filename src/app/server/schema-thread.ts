/**
 * The entry point of the worker thread that parses and checks schemas. `edge/system/schema-thread.ts` starts it and
 * sends it requests.
 */
import { parentPort } from 'node:worker_threads'
import { judge } from '../../core/schema/judge.ts'
import { type CheckRequest } from '../../core/schema/question.ts'
import { type JudgeMessage } from '../../edge/system/schema-thread.ts'

function say(message: JudgeMessage): void {
  parentPort?.postMessage(message)
}

parentPort?.on('message', (request: CheckRequest) => {
  say(judge(request))
})
say('ready')
