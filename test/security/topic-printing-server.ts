/** A server that logs the sample question of each JsonTopic that it answers, so that a test knows their shapes. */
import { JsonTopic } from "../../src/core/json-topic.ts";

const { answer } = JsonTopic.prototype;
JsonTopic.prototype.answer = function printing(...call) {
  const { topic, samples } = this as unknown as { topic: number; samples: { question: unknown } };
  process.stdout.write(`${JSON.stringify({ event: "topic", topic, question: samples.question })}\n`);
  answer.apply(this, call);
};

await import("../../src/main.ts");
