// `Date` with a parser that gives the time of Node.js in UTC, or an invalid date. The language
// leaves most forms to the engine, and QuickJS takes `22:30:15-08:00` for eight in the morning.

const EngineDate = Date;
const engineParse = Date.parse;

/** The language's own form. QuickJS reads it well, but guesses if a field is out of its range. */
const ISO = (() => {
  const day = "(?:\\d{4}|(?!-0{6})[+-]\\d{6})(?:-(?:0[1-9]|1[0-2])(?:-(?:0[1-9]|[12]\\d|3[01]))?)?";
  const [hour, endOfDay, sixtieth] = ["[01]\\d|2[0-3]", "24(?![:.0]*[1-9])", "[0-5]\\d"];
  const clock = `(?:${hour}|${endOfDay}):${sixtieth}(?::${sixtieth}(?:\\.\\d{1,9})?)?`;
  return new RegExp(`^${day}(?:T${clock}(?:Z|[+-](?:${hour}):?${sixtieth})?)?$`);
})();

const MONTHS = "jan feb mar apr may jun jul aug sep oct nov dec";
const AMERICAN_ZONES = "edt-4 est-5 cdt-5 cst-6 mdt-6 mst-7 pdt-7 pst-8";

/**
 * The other forms, in lower case: a day in up to three fields, and a time. Of two zones, as in
 * `GMT-0800`, the last one counts. The year may follow the time, as in C's `asctime`, and an offset
 * that year, as in git.
 */
const OTHER = (() => {
  const weekday = "(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*(?:, *| +)";
  const [field, separator] = ["(\\d{1,6}|[a-z]{3,9})", "(?:[-/]|[.,] *| +)"];
  const day = `${field}${separator}${field}(?:${separator}${field})?`;
  const clock = "(\\d\\d?):([0-5]?\\d)(?::([0-5]?\\d)(\\.\\d{1,9})?)?(?: ([ap]m))?";
  const [utc, offset] = ["(?<=\\d)z| +(?:z|utc?|gmt)", "[+-]\\d\\d?(?::?[0-5]\\d)?"];
  const zones = `(${utc}| +[ecmp][sd]t| *${offset}){0,2}`;
  const time = `,? +${clock}${zones}(?: ([1-9]\\d{3})( ${offset})?)?`;
  return new RegExp(`^(?:${weekday})?${day}(?:${time}|${utc})?(?: \\([^()\\0]*\\))?$`);
})();

/** Returns the start of a day that has its fields in any of the usual orders. */
function dayMs(fields: string[]): number {
  const name = fields.find((field) => field >= "a");
  const numbers = fields.filter((field) => field !== name).map(Number);
  if (fields.length > 3 || numbers.length < fields.length - 1) return NaN;

  // A first number that can be no day is the year. Otherwise the year comes last.
  const [first = NaN, second = 1, third = 1] = numbers;
  const isYearFirst = first < 1 || first > 31;
  let [year, month, day] = isYearFirst ? [first, second, third] : [third, first, second];
  if (name) {
    [year, day] = isYearFirst ? [first, second] : [second, first];
    month = MONTHS.split(" ").indexOf(name.slice(0, 3)) + 1;
  }

  // As in Node.js, February 30 is a day in March.
  if (month < 1 || month > 12 || day < 1 || day > 31) return NaN;
  return EngineDate.UTC(year < 50 ? year + 2000 : year, month - 1, day);
}

function offsetMinutes(zone: string): number {
  if (/[sd]t/.test(zone)) return Number(AMERICAN_ZONES.split(zone)[1]?.slice(0, 2)) * 60;
  const number = Number(zone.replace(":", "")) || 0;
  return zone.length > 3 ? Math.trunc(number / 100) * 60 + (number % 100) : number * 60;
}

function parseOther(text: string): number {
  const found = OTHER.exec(text.trim().toLowerCase());
  if (!found) return NaN;
  const [hourText = 0, minute = 0, second = 0, fraction = "", half, zone = "", year, lastZone] =
    found.slice(4);

  let hour = Number(hourText);
  if (half) hour = hour > 12 ? NaN : (hour % 12) + (half === "pm" ? 12 : 0);
  const ms = Number(`${fraction.slice(1)}000`.slice(0, 3));
  const clockMs = ((hour * 60 + Number(minute)) * 60 + Number(second)) * 1000 + ms;
  if (clockMs > 24 * 3_600_000) return NaN;

  const fields = [...found.slice(1, 4), year].filter((field) => field !== undefined);
  const offsetMs = offsetMinutes((lastZone ?? zone).trim()) * 60_000;
  return new EngineDate(dayMs(fields) + clockMs - offsetMs).getTime();
}

/**
 * RFC 3339 also allows `t` and `z`, and databases write a space and a shorter offset. `parseOther`
 * would need five times the fuel for those.
 */
function inIsoForm(text: string): string {
  if (text[10] !== " " || text < "1") return text.toUpperCase();
  const sign = text.at(-3);
  return `${text.slice(0, 10)}T${text.slice(11)}${sign === "+" || sign === "-" ? ":00" : ""}`;
}

function parse(value: unknown): number {
  const text = `${value}`;
  if (ISO.test(text)) return engineParse(text);
  const iso = inIsoForm(text);
  return ISO.test(iso) ? engineParse(iso) : parseOther(text);
}

/** Returns the value that the constructor makes of an object, which may be a text. */
function primitiveOf(value: Partial<Date>): unknown {
  // The method of dates works for each object, and with this hint as an object without one does.
  return (
    value[Symbol.toPrimitive]?.("default") ??
    EngineDate.prototype[Symbol.toPrimitive].call(value, "number")
  );
}

function ParsingDate(...values: unknown[]): unknown {
  if (!new.target) return EngineDate();
  if (values.length === 1) {
    let value = values[0];
    if (typeof value === "object" && value && !(value instanceof EngineDate)) {
      value = primitiveOf(value);
    }
    values[0] = typeof value === "string" ? parse(value) : value;
  }
  return Reflect.construct(EngineDate, values, new.target);
}

// The new class gets the name, the prototype and the functions of the engine's.
EngineDate.parse = parse;
Object.defineProperties(ParsingDate, Object.getOwnPropertyDescriptors(EngineDate));
EngineDate.prototype.constructor = ParsingDate;
Object.assign(globalThis, { Date: ParsingDate });
