// Compares the dates of a module with those of the Node.js that runs this file.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "#quorate/testing";
import type * as service from "./service.ts";

process.env.TZ = "UTC";
const probe = new Harness<typeof service>();

let state = 7;
/** Returns a number below `end`, from the generator of Park and Miller. */
function below(end: number): number {
  state = (state * 48271) % 0x7fffffff;
  return state % end;
}

const anyOf = (choices: string[]): string => choices[below(choices.length)] ?? "";

/** Returns one random time in each common form. */
function commonForms(): string[] {
  const date = new Date((below(2e9) - 1e9) * below(30) * 1000 + below(1000));
  const [day = "", fine = ""] = date.toISOString().slice(0, -1).split("T");
  const [weekday, dayOfMonth, month, year = "", time = ""] = date.toUTCString().split(/,? /);
  const [hours, minutes] = [anyOf(["-08", "+00", "+05", "-11"]), anyOf(["00", "30", "45"])];
  const zone = anyOf(["GMT", "UT", "UTC", "EST", "EDT", "CST", "CDT", "MST", "MDT", "PST", "PDT"]);
  const inEnglish = (options: Intl.DateTimeFormatOptions): string =>
    date.toLocaleString("en-US", options);
  return [
    ...[year, day.slice(0, 7), day, `${day}T${time.slice(0, 5)}`, `${day}T${fine}`],
    ...[`${day}T${fine}Z`, `${day}t${time}z`, `${day}T${fine}456789${hours}:${minutes}`],
    ...[`${day}T${time}${hours}${minutes}`, `${anyOf(["+00", "-00", "+27"])}${day}T${time}Z`],
    // Python, PostgreSQL, Ruby and Go.
    ...[`${day} ${time}`, `${day} ${fine}456${hours}:${minutes}`, `${day} ${time}${hours}`],
    ...[`${day} ${time}${hours}${minutes}`, `${day} ${time} ${hours}${minutes}`],
    ...[`${day} ${time}Z`, `${day} ${time} ${zone}`, `${day} ${fine} +0000 UTC`],
    // Mail, HTTP, C and git.
    `${weekday}, ${dayOfMonth} ${month} ${year} ${time} ${hours}${minutes} (${zone})`,
    `${Number(dayOfMonth)} ${month} ${year} ${time.slice(0, 5)} ${zone}`,
    `${inEnglish({ weekday: "long" })}, ${dayOfMonth}-${month}-${year.slice(2)} ${time} GMT`,
    `${weekday} ${month} ${dayOfMonth?.replace(/^0/, " ")} ${time} ${year}`,
    `${weekday} ${month} ${dayOfMonth} ${time} ${zone} ${year}`,
    `${weekday} ${month} ${dayOfMonth} ${time} ${year} ${hours}${minutes}`,
    // JavaScript, and people.
    ...[date.toString(), date.toDateString(), date.toUTCString(), inEnglish({})],
    `${date.toDateString()} ${time} GMT${hours}${minutes} (Mitteleuropäische Zeit)`,
    ...[inEnglish({ dateStyle: "full" }), inEnglish({ dateStyle: "short" }), `${month} ${year}`],
    `${day.replaceAll("-", "/")} ${time}`,
  ];
}

/** Replaces, removes or adds a few characters. */
function spoiled(text: string): string {
  const at = below(text.length + 1);
  const added = anyOf([
    ..."0123456789-+:./, TZ()\n\0\u00a0\ufeff",
    "",
    "",
    "00",
    "24",
    "60",
    " PM",
    " May",
    "é",
  ]);
  const changed = text.slice(0, at) + added + text.slice(at + below(3));
  return below(3) === 0 ? spoiled(changed) : changed;
}

/** Returns each text with its time in the module. */
function parsed(texts: string[]): [string, number][] {
  const code = `${JSON.stringify(texts)}.map((it) => [Date.parse(it), +new Date(it)]).join(" ")`;
  const pairs = probe.call("peek", { code }).split(" ");
  return texts.map((text, at) => {
    const [byFunction, byConstructor] = pairs[at]?.split(",") ?? [];
    assert.equal(byConstructor, byFunction, text);
    return [text, Number(byFunction)];
  });
}

test("a date in a common form has the time that Node.js gives it", () => {
  for (const [text, time] of parsed(Array.from({ length: 20 }, commonForms).flat())) {
    assert.ok(time === Date.parse(text), `${text}: ${time} instead of ${Date.parse(text)}`);
  }
});

test("any other text has the time that Node.js gives it, or none", () => {
  const texts = Array.from({ length: 60 }, commonForms).flat().map(spoiled);
  texts.push("2024-00-10", "2024-05-00", "2024-02-30", "-000000-01-01", "+275760-09-14", "");
  const valid = parsed(texts).filter(([, time]) => !Number.isNaN(time));
  for (const [text, time] of valid) assert.equal(time, Date.parse(text), text);
  assert.ok(valid.length > texts.length / 10);
});

test("Date takes all other arguments, and is the class, that it is in Node.js", () => {
  const text = JSON.stringify("2024-01-15 22:30:15-08:00");
  for (const code of [
    `+new Date(new String(${text}))`,
    `+new Date([${text}])`,
    `+new Date({ [Symbol.toPrimitive]: (hint) => hint === "default" ? ${text} : 0 })`,
    `+new Date({ valueOf: () => 7, toString: () => ${text} })`,
    `+new (new Date(0).constructor)(${text})`,
    `Date.parse({ toString: () => ${text} })`,
    `[new (class extends Date { own = 1 })(${text})].map((it) => [+it, it.own, it.constructor === Date])`,
    "[new Date(1234), new Date(new Date(1234)), new Date('2024', '1'), new Date(null)].map(Number)",
    "[new Date(undefined), Date.parse(), Date.UTC(2024, 1), typeof Date(), Date.name, Date.length]",
    "[new Date(0) instanceof Date, new Date(0).constructor === Date, Object.keys(Date)]",
  ]) {
    assert.equal(probe.call("peek", { code }), String(new Function(`return ${code}`)()), code);
  }
});
