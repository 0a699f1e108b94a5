// kafkajs; ../python/case.py says what a case is, and how it is answered.

const fs = require('fs')
const { Kafka, logLevel } = require('kafkajs')

const PAUSE_MS = 200
const log = []

const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms))

/** Or fails. */
const within = (seconds, step) => {
  let timer
  const cut = new Promise((_, reject) => {
    timer = setTimeout(() => reject(new Error('no answer in time')), seconds * 1000)
  })
  return Promise.race([step, cut]).finally(() => clearTimeout(timer))
}

const client = (one) => new Kafka({
  brokers: [one.bootstrap],
  ssl: one.ca && {
    ca: fs.readFileSync(one.ca),
    cert: one.certificate && fs.readFileSync(one.certificate),
    key: one.key && fs.readFileSync(one.key),
  },
  sasl: one.mechanism && {
    mechanism: one.mechanism.toLowerCase(),
    username: one.user,
    password: one.password,
    oauthBearerProvider: async () => ({ value: one.token }),
  },
  // With as many as it makes by itself it tells the application only after ten seconds.
  retry: { retries: 3 },
  logLevel: logLevel.WARN,
  logCreator: () => (entry) => {
    const { message, error } = entry.log
    log.push(error ? `${message}: ${error}` : message)
  },
})

const read = (one, consumer) => new Promise((resolve, reject) => {
  consumer.on(consumer.events.CRASH, ({ payload }) => reject(payload.error))
  const start = async () => {
    await consumer.connect()
    await consumer.subscribe({ topic: one.topic, fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ message }) => {
        if (message.value.toString() === one.value) resolve()
      },
    })
  }
  start().catch(reject)
})

async function attempt(one, say) {
  const kafka = client(one)
  const producer = kafka.producer({ allowAutoTopicCreation: false })
  const consumer = kafka.consumer({ groupId: one.group, maxWaitTimeInMs: 100 })
  const write = () => producer.send({ topic: one.topic, messages: [{ value: one.value }] })
  const limit = Number(one.limit_s)
  try {
    await within(limit, (async () => {
      await producer.connect()
      await write()
      await read(one, consumer)
    })())
    if (one.stay_s) {
      say('connected')
      const end = Date.now() + one.stay_s * 1000
      while (Date.now() < end) {
        await sleep(PAUSE_MS)
        await within(one.write_s, write())
      }
    }
  } finally {
    const ends = Promise.allSettled([consumer.disconnect(), producer.disconnect()])
    await within(limit, ends).catch(() => {})
  }
}

async function main() {
  for (const one of JSON.parse(process.argv[2])) {
    const began = Date.now()
    const say = (outcome, more) => console.log(
      JSON.stringify({ case: one.case, outcome, seconds: (Date.now() - began) / 1000, ...more }))
    log.length = 0
    try {
      await attempt(one, say)
      say('done')
    } catch (error) {
      say('failed', { error: String(error), log: log.join('\n') })
    }
  }
  process.exit(0)
}

main()
