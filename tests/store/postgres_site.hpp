// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The PostgreSQL server of the tests. postgres.py starts it and the test program, and obeys command().
#include "entities/sql/postgres_connection.hpp"
#include "entities/sql/postgres_setup.hpp"
#include "support.hpp"
#include <array>
#include <sys/socket.h>

namespace muster::store::test {

/// Sends one of the commands of postgres.py, and returns its reply.
inline std::string command(const std::string& name) {
    const char* const descriptor = std::getenv("MUSTER_TEST_CONTROL");
    if (descriptor == nullptr) throw std::runtime_error("run this program through tests/store/postgres.py");
    const int control = std::stoi(descriptor);
    std::array<char, 4096> reply{};
    send(control, name.data(), name.size(), MSG_NOSIGNAL);
    const ssize_t size = recv(control, reply.data(), reply.size(), 0);
    if (size < 1) throw std::runtime_error("postgres.py has failed at: " + name);
    return {reply.data() + 1, reply.data() + size};
}

/// A session of the superuser, on the server's Unix socket.
class Administrator {
public:
    Administrator() {
        if (const auto problem = connection_.open(command("admin-url"))) throw std::runtime_error(*problem);
    }
    std::string sql(const std::string& statements) {
        const QueryResult reply = connection_.query(statements.c_str(), {}, {});
        if (reply.has_failed()) throw std::runtime_error(statements + ": " + reply.error);
        return std::string{reply.column(0).value_or("")};
    }

private:
    PostgresConnection connection_{patient.silence};
};

class PostgresSite final : public DatabaseSite {
public:
    explicit PostgresSite(const std::string& url_command = "url") : url_(command(url_command)) {
        Administrator{}.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public AUTHORIZATION muster;"
                            "ALTER ROLE muster RESET ALL; ALTER ROLE muster CONNECTION LIMIT -1");
    }

    std::string location() override { return url_; }
    std::string sql(const std::string& statements) override { return Administrator{}.sql(statements); }
    std::string bytes_literal(const std::string& hex) override { return "'\\x" + hex + "'::bytea"; }
    void reject_bad_key() override { add_trigger("TRIGGER luck BEFORE UPDATE ON muster_entities"); }
    void add_trigger(const std::string& kind) {
        sql("CREATE FUNCTION luck() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'no such luck'; END "
            "$$;"
            "CREATE " +
            kind + " FOR EACH ROW WHEN (new.key = 'bad') EXECUTE FUNCTION luck()");
    }
    /// The schema of 0.7.0 to 0.10.0, for a user who may not add to it.
    void create_schema_without_procedure_5() {
        sql(std::string{"SET ROLE muster;"} + postgres_tables + postgres_migration(1) +
            postgres_poll_procedure);
        sql("REVOKE CREATE ON SCHEMA public FROM muster");
    }

private:
    std::string url_;
};

} // namespace muster::store::test
