/* The SDK for Quorate modules in C.
 *
 * A module defines the functions `machine_..` at the end of this file. Clang compiles it
 * together with `quorate.c`, without a standard library:
 *
 *   clang --target=wasm32-unknown-unknown -ffreestanding -nostdlib -O2 -Wl,--no-entry \
 *         -Wl,--stack-first -I guest-sdk/c MODULE.c guest-sdk/c/quorate.c -o core.wasm
 *   quorate module pack core.wasm --out MODULE.wasm
 *
 * Rules: Only the store is kept between calls, all memory is discarded. `apply`, `run_job` and
 * `migrate` run on every frontend and must have the same result there. So they may depend only on
 * their arguments, the store, `qr_current` and `qr_seed`. There is no other clock or randomness.
 * Stored or returned values must not contain floats. If a call traps, for example by `qr_trap`,
 * every frontend drops its writes.
 */
#ifndef QUORATE_H
#define QUORATE_H

#include <stdbool.h>
#include <stdint.h>

/* ---- bytes and memory ------------------------------------------------------------------------ */

/* A reference to bytes. Text is UTF-8, without a zero at the end. */
typedef struct {
    const uint8_t *at;
    uint32_t length;
} qr_bytes;

/* Bytes, or nothing if `present` is false. */
typedef struct {
    bool present;
    qr_bytes bytes;
} qr_optional;

/* Converts a string literal to bytes. */
#define QR_TEXT(literal) ((qr_bytes){(const uint8_t *)(literal), sizeof(literal) - 1})

/* Allocates memory. It is freed after the host has read the result of the call. Traps if the memory
 * limit is reached. */
void *qr_alloc(uint32_t bytes);
/* Ends the call. The host drops its writes. */
_Noreturn void qr_trap(void);
bool qr_equal(qr_bytes a, qr_bytes b);
/* As `qr_equal`, without regard to the case of ASCII letters. */
bool qr_equal_word(qr_bytes a, qr_bytes b);
/* Returns the first `length` bytes, or all bytes if there are fewer. */
qr_bytes qr_first(qr_bytes bytes, uint32_t length);
/* Returns the bytes after the first `length` bytes. */
qr_bytes qr_after(qr_bytes bytes, uint32_t length);
/* Returns `a` followed by `b`. */
qr_bytes qr_join(qr_bytes a, qr_bytes b);
/* Removes the first word from `text` and returns it. Words are separated by spaces. Returns no
 * bytes at the end of the text. */
qr_bytes qr_word(qr_bytes *text);
/* Parses a decimal number with an optional sign. Returns false if the text is no number or the
 * number does not fit. */
bool qr_number(qr_bytes text, int64_t *number);

/* ---- encodings, as in guest-sdk/wire --------------------------------------------------------- */

/* A buffer to which values are appended. Begin with `qr_writer out = {0}`. */
typedef struct {
    uint8_t *at;
    uint32_t length, capacity;
} qr_writer;

void qr_put_byte(qr_writer *out, uint8_t value);
void qr_put_unsigned(qr_writer *out, uint64_t value);
void qr_put_signed(qr_writer *out, int64_t value);
void qr_put_raw(qr_writer *out, qr_bytes value);
/* Appends the length and the bytes. Text has the same encoding. */
void qr_put_bytes(qr_writer *out, qr_bytes value);
qr_bytes qr_written(const qr_writer *out);

/* Encoded values that are read one by one. If bytes are missing or a number is too long, `failed`
 * is set, and this and all further calls return zeros. */
typedef struct {
    qr_bytes rest;
    bool failed;
} qr_reader;

uint8_t qr_take_byte(qr_reader *in);
uint64_t qr_take_unsigned(qr_reader *in);
int64_t qr_take_signed(qr_reader *in);
qr_bytes qr_take_bytes(qr_reader *in);

/* ---- values, replies, descriptions ----------------------------------------------------------- */

enum { QR_INT = 0, QR_UINT = 1, QR_TEXT_COLUMN = 4, QR_BYTES_COLUMN = 5 };

void qr_value_null(qr_writer *row);
void qr_value_int(qr_writer *row, int64_t value);
void qr_value_uint(qr_writer *row, uint64_t value);
void qr_value_text(qr_writer *row, qr_bytes value);
void qr_value_bytes(qr_writer *row, qr_bytes value);

typedef struct {
    qr_bytes name;
    uint8_t type;
} qr_column;

/* Returns the reply of a statement that changed `rows` rows. */
qr_bytes qr_reply_affected(uint64_t rows);
/* Returns a reply with a result set. `values` contains the values of the first row, then those of
 * the second row, and so on. */
qr_bytes qr_reply_rows(const qr_column *columns, uint32_t column_count, const qr_writer *values,
                       uint64_t row_count);

/* An HTTP request. `path` and `query` have their percent signs. `headers` contains `header_count`
 * pairs of a name in lower case and a value. */
typedef struct {
    qr_bytes method, path, query;
    qr_reader headers;
    uint64_t header_count;
    qr_bytes body;
} qr_http;

/* Decodes the content of a request of the kind `QR_REQUEST_HTTP`. */
qr_http qr_http_request(qr_bytes content);
/* Returns the reply to an HTTP request. `type` is the `content-type` of the body. */
qr_bytes qr_reply_http(uint16_t status, qr_bytes type, qr_bytes body);

/* A table that SELECT can read, in the default catalog. */
typedef struct {
    qr_bytes schema, name;
    const qr_column *columns;
    uint32_t column_count;
} qr_relation;

/* Encodes a relation for `machine_relation`. */
qr_bytes qr_packed_relation(const qr_relation *relation);

typedef struct {
    qr_bytes syntax;
    bool writes;
} qr_statement;

/* The description of a module. Zero for `fuel` or `memory_bytes` means the default limit. */
typedef struct {
    qr_bytes name, version;
    uint32_t schema;
    const uint32_t *migrates_from;
    uint32_t migrates_from_count;
    /* The schemas in `migrates_from` whose rows the module can read and write, so that statements
     * run during the migration. */
    const uint32_t *serves;
    uint32_t serves_count;
    const qr_relation *relations;
    uint32_t relation_count;
    const qr_statement *statements;
    uint32_t statement_count;
    uint64_t fuel, memory_bytes;
    /* True if the module decides which user may use which of its objects. Otherwise only users with
     * the privilege USE MODULE can use it. */
    bool guarded;
} qr_description;

/* Begins a list of `count` findings. Each is then appended by `qr_finding`. */
void qr_findings(qr_writer *out, uint32_t count);
void qr_finding(qr_writer *out, bool is_error, qr_bytes key, qr_bytes note);

/* ---- functions of the host ------------------------------------------------------------------- */

qr_optional qr_store_get(qr_bytes key);
/* Sets the value of a key. Traps if the key is longer than 4 KiB or the value longer than 1 MiB.
 * Also traps in all functions except `apply`, `run_job` and `migrate`. */
void qr_store_put(qr_bytes key, qr_bytes value);
void qr_store_delete(qr_bytes key);
/* The result of `qr_store_delete_range`, which removes the first keys in `low <= key < high`, at
 * most `rows`. Pass `next` as `low` to remove more; it is absent after the last key. */
typedef struct {
    uint64_t rows;
    qr_optional next;
} qr_deletion;
qr_deletion qr_store_delete_range(qr_bytes low, qr_bytes high, uint32_t rows);

/* The result of `qr_store_scan`, which reads the pairs in `low <= key < high`, at most `rows` (1 to
 * 1024) and about 256 KiB. `pairs` contains a key, its value, the next key, and so on. Pass `next`
 * as `low`, or in a reverse scan as `high`, to read the next page; it is absent after the last
 * page. */
typedef struct {
    qr_reader pairs;
    qr_optional next;
} qr_page;
qr_page qr_store_scan(qr_bytes low, qr_bytes high, bool reverse, uint32_t rows);

/* The user for whom a call runs. Id 0 is the host itself. */
typedef struct {
    uint64_t id;
    qr_bytes name;
    const uint64_t *roles;
    uint32_t role_count;
} qr_caller;

/* Facts about the current log entry, equal on every frontend. In `evaluate`, `relation`, `scan` and
 * `check` they describe the last applied entry. In `evaluate`, `time_us` is the clock of the client's
 * frontend, or the time of that entry if it is later. */
typedef struct {
    uint64_t lsn, time_us;
    uint32_t index, schema;
    qr_caller caller;
} qr_context;
qr_context qr_current(void);
/* Returns 32 random bytes that clients cannot predict. In `apply` and `run_job` they are equal on
 * every frontend, in `evaluate` they are new for each call. */
qr_bytes qr_seed(void);
/* The number of a user or role, or nothing if `present` is false. */
typedef struct {
    bool present;
    uint64_t id;
} qr_id;
/* Finds the user 'name'@'host'. Numbers of users and roles are never reused, so a module should
 * store them instead of names. */
qr_id qr_find_user(qr_bytes name, qr_bytes host);
qr_id qr_find_role(qr_bytes name);
/* Returns 'name'@'host' of a user, or the name of a role. Absent if it was dropped. */
qr_optional qr_name_of(uint64_t id);
/* Returns whether the caller has a privilege on the cluster, such as SECURITY. */
bool qr_may(qr_bytes privilege);
typedef struct {
    const qr_bytes *at;
    uint32_t count;
} qr_names;
/* Returns the roles that the caller has and has not activated. A refusal should name them, because
 * SET ROLE could give the missing privilege. */
qr_names qr_inactive_roles(void);
/* Sends an event to subscribers of the change feed. Only `apply` and `run_job` may call this. */
void qr_emit(qr_bytes topic, qr_bytes key, qr_bytes body);
/* Adds a job, or replaces the job with the same key. The host calls `machine_run_job` when the
 * cluster's time has reached `due_us`, in microseconds since 1970. A job with `due_us` 0 runs as
 * soon as the commands that already wait have run. Only `apply` and `run_job` may call this. */
void qr_job_put(qr_bytes key, uint64_t due_us, qr_bytes payload);
void qr_job_delete(qr_bytes key);
/* Writes a line to the frontend's log. `level` is one of these values. */
enum { QR_DEBUG, QR_INFO, QR_WARN, QR_ERROR };
void qr_trace(int level, qr_bytes text);
/* Names a document that the host deletes after the command of this call was applied. Only
 * `evaluate` may call this. A module that calls it needs release 0.2.0 and level 2. */
__attribute__((import_module("quorate:documents/cleanup@0.2.0"),
               import_name("delete-after-command")))
void qr_delete_after_command(const uint8_t *location, uint32_t length);
/* A module that calls one of the next three functions needs release 0.2.1 and level 3.
 *
 * Names the statement that the host evaluates after the reply or the command of this call. The
 * client gets only the last answer. Only `evaluate` may call this. */
__attribute__((import_module("quorate:session/requests@0.2.1"), import_name("continue-with")))
void qr_continue_with(const uint8_t *statement, uint32_t length);
/* Returns the cluster's generation. Only `evaluate`, `relation` and `scan` may call this. */
__attribute__((import_module("quorate:session/requests@0.2.1"), import_name("generation")))
uint64_t qr_generation(void);
/* Sets `found` to `lsn` if the position `generation:lsn` is in the history of this state, and to
 * absent otherwise. Only `evaluate`, `relation` and `scan` may call this. */
typedef struct {
    bool is_present;
    uint64_t lsn;
} qr_position;
__attribute__((import_module("quorate:session/requests@0.2.1"), import_name("lsn-of")))
void qr_lsn_of(uint64_t generation, uint64_t lsn, qr_position *found);

/* A module that calls one of the next three functions needs release 0.2.2 and level 4. `rule` is
 * `name@version` of an installed commit rule. */
enum { QR_ACCEPTED, QR_REFUSED, QR_FAILED };
typedef struct {
    /* `QR_ACCEPTED`, or one of the other two constants with a reason. */
    uint8_t kind;
    qr_bytes reason;
} qr_verdict;
typedef struct {
    qr_bytes key, value;
} qr_setting;
/* Runs a rule on a change in JSON. The caller pays for its fuel. */
__attribute__((import_module("quorate:rules/rules@0.2.2"), import_name("judge")))
void qr_rule_judge(const uint8_t *rule, uint32_t rule_length, const uint8_t *change,
                   uint32_t change_length, const qr_setting *settings, uint32_t setting_count,
                   qr_verdict *verdict);
/* Keeps a rule installed until `qr_rule_release`, or sets `refusal` to the reason why the rule
 * cannot be used. Only `apply` and `run_job` may call these two. */
__attribute__((import_module("quorate:rules/rules@0.2.2"), import_name("retain")))
void qr_rule_retain(const uint8_t *rule, uint32_t length, qr_optional *refusal);
__attribute__((import_module("quorate:rules/rules@0.2.2"), import_name("release")))
void qr_rule_release(const uint8_t *rule, uint32_t length);

/* ---- parts of documents, and turns ----------------------------------------------------------- */

/* Only `evaluate` may call these functions. A module that does needs release 0.2.2 and level 4.
 * `wit/deps/parts` and `wit/deps/turns` describe them. A range is given as the location of a
 * document that was read for the request, the offset of its first byte, and that after its last. */
#define QR_PARTS(function)                                                                         \
    __attribute__((import_module("quorate:parts/parts@0.2.2"), import_name(function)))
#define QR_TURNS(function)                                                                         \
    __attribute__((import_module("quorate:turns/turns@0.2.2"), import_name(function)))

/* A size or an offset, or nothing if `is_present` is false. */
typedef struct {
    bool is_present;
    uint64_t bytes;
} qr_offset;
/* A part of a new document: the range of the document at the location `bytes` if `is_copy` is true,
 * and else `bytes` themselves. */
typedef struct {
    bool is_copy;
    _Alignas(8) qr_bytes bytes;
    uint64_t start, end;
} qr_part;
_Static_assert(sizeof(qr_part) == 32, "the layout of `part`");
/* Packed HTTP requests. */
typedef struct {
    const qr_bytes *at;
    uint32_t count;
} qr_requests;

/* Says how to read a location. A held document stays with the host. An optional one counts as
 * absent if it has more than `bytes_max` or cannot be read. */
QR_PARTS("read-as")
void qr_read_as(const uint8_t *location, uint32_t length, bool is_held, bool is_optional,
                uint64_t bytes_max);
QR_PARTS("size") void qr_document_size(const uint8_t *location, uint32_t length, qr_offset *size);
QR_PARTS("slice")
void qr_document_slice(const uint8_t *location, uint32_t length, uint64_t start, uint64_t end,
                       qr_bytes *slice);
/* Sets `found` to the offset in the document at which `bytes` first occur inside of a range. */
QR_PARTS("find")
void qr_document_find(const uint8_t *location, uint32_t length, uint64_t start, uint64_t end,
                      const uint8_t *bytes, uint32_t bytes_length, qr_offset *found);
/* Defines a document that this call writes with an empty content. */
QR_PARTS("splice")
void qr_splice(const uint8_t *location, uint32_t length, const qr_part *parts, uint32_t count);
/* Returns whether the request has the turn of a key. If not, the host drops the result of this
 * call, and evaluates the request again when it has the turn. */
QR_TURNS("take") bool qr_take_turn(const uint8_t *key, uint32_t length);
/* Sets `waiting` to the requests of the same caller that wait for this turn. */
QR_TURNS("waiting") void qr_waiting(qr_requests *waiting);
/* Says that the command of this call also does the work of a waiting request. */
QR_TURNS("serve") void qr_serve(uint32_t index);

/* ---- folders --------------------------------------------------------------------------------- */

/* Sets `location` to a location to read, whose document exists only if the folder is empty: see
 * `wit/deps/folders`. Only `evaluate` may call it. A module that does needs level 6. */
__attribute__((import_module("quorate:folders/folders@0.3.0"), import_name("survey")))
void qr_survey_folder(const uint8_t *folder, uint32_t length, qr_bytes *location);

/* ---- clock ----------------------------------------------------------------------------------- */

/* `wit/deps/clock` describes these functions. A module that calls one needs level 7. */
#define QR_CLOCK(function) \
    __attribute__((import_module("quorate:clock/clock@0.4.0"), import_name(function)))

typedef struct {
    bool is_paused;
    uint64_t time_us;
} qr_pause;

typedef struct {
    bool is_some;
    uint64_t lsn, from_us, to_us;
} qr_reset;

/* Tells the last time that can be trusted, while deletion by age is paused. */
QR_CLOCK("paused-at") void qr_paused_at(qr_pause *pause);
/* Tells the last step of the cluster's time backwards. */
QR_CLOCK("last-reset") void qr_last_reset(qr_reset *reset);

/* ---- space ----------------------------------------------------------------------------------- */

#define QR_SPACE_REMOVAL 0
#define QR_SPACE_REVOCATION 1

/* Lets the command that `evaluate` returns run on a disk that is nearly full: see `wit/deps/space`.
 * Only `evaluate` may call it. A module that does needs level 9. */
__attribute__((import_module("quorate:space/space@0.6.0"), import_name("declare")))
void qr_declare_space(uint32_t effect);

/* ---- watch ----------------------------------------------------------------------------------- */

/* Says when the result of a watched query may change: see `wit/deps/watch`. Without it, a query
 * that has called `qr_current` runs again each second. Pass `UINT64_MAX` if the result does not
 * depend on the time. A module that calls it needs level 9. */
__attribute__((import_module("quorate:watch/watch@0.6.0"), import_name("valid-until")))
void qr_valid_until(uint64_t time_us);

/* ---- outbox ---------------------------------------------------------------------------------- */

#define QR_OUTBOX_STORED 0
#define QR_OUTBOX_KEY_IN_USE 1
#define QR_OUTBOX_FULL 2

/* Stores a packed request to another service: see `wit/deps/outbox`. Only `apply` and `run-job` may
 * call it. A module that does needs level 10. */
__attribute__((import_module("quorate:outbox/outbox@0.7.0"), import_name("send")))
uint32_t qr_send(const uint8_t *request, uint32_t length);

/* ---- functions that a module defines --------------------------------------------------------- */

/* The reason for a refusal: MySQL error number, SQLSTATE of five characters, message to clients. */
typedef struct {
    uint16_t code;
    qr_bytes sqlstate, message;
} qr_failure;

typedef struct {
    uint64_t id;
    qr_optional database;
} qr_session;

/* The name of a relation. `catalog` is absent for the default catalog. */
typedef struct {
    qr_optional catalog;
    qr_bytes schema, name;
} qr_relation_name;

enum { QR_REQUEST_TEXT, QR_REQUEST_BYTES, QR_REQUEST_HTTP };

typedef struct {
    /* A constant `QR_REQUEST_..`. */
    uint32_t kind;
    qr_bytes content;
} qr_request;

/* A file outside of the replicated state. `location` is its URL. `content` is absent if there is no
 * such document. */
typedef struct {
    qr_bytes location;
    qr_optional content;
} qr_document;

typedef struct {
    qr_bytes location, content;
} qr_new_document;

enum {
    /* `content` is an encoded reply. */
    QR_REPLY,
    /* `content` is a command, which is logged and passed to `apply`. */
    QR_COMMAND,
    /* `locations` are documents to read. The host then calls `evaluate` again with them. */
    QR_READ = 3,
    /* `locations` are folders to claim and `documents` are to be written there. Then `content`
     * follows: a command if `then_command` is true, or else a reply. */
    QR_WRITE = 4,
};

/* The result of `evaluate`. */
typedef struct {
    uint32_t kind;
    qr_bytes content;
    const qr_bytes *locations;
    uint32_t location_count;
    const qr_new_document *documents;
    uint32_t document_count;
    bool then_command;
} qr_evaluation;

/* A page of rows or findings. `next` is the cursor of the next page, absent after the last one. */
typedef struct {
    qr_bytes items;
    qr_optional next;
} qr_items;

/* All functions with a parameter `failure` return false and set it to refuse a call. */
qr_description machine_describe(void);
/* `documents` contains all documents that earlier calls for the same request have asked for. */
bool machine_evaluate(const qr_session *session, qr_request request, const qr_document *documents,
                      uint32_t document_count, qr_evaluation *evaluation, qr_failure *failure);
/* Returns the status of the answer to an HTTP request that failed. The answer contains the message
 * of `failure` as text. `quorate.c` has a definition, which a module can replace. */
uint16_t machine_http_status(const qr_failure *failure);
bool machine_apply(qr_bytes command, qr_bytes *reply, qr_failure *failure);
/* Runs a job. The host removes the job before the call. If work is left, the function adds the job
 * again with `qr_job_put`. */
bool machine_run_job(qr_bytes key, qr_bytes payload, qr_failure *failure);
/* Describes a relation that the module's description does not list. Leaves `relation` absent if
 * there is no such relation. */
bool machine_relation(const qr_relation_name *name, qr_optional *relation, qr_failure *failure);
bool machine_scan(const qr_relation_name *relation, qr_bytes constraints, qr_optional cursor,
                  qr_items *rows, qr_failure *failure);
bool machine_migrate(uint32_t from_schema, qr_optional cursor, qr_optional *next,
                     qr_failure *failure);
bool machine_check(qr_optional cursor, qr_items *findings, qr_failure *failure);

#endif
