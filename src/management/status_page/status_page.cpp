// SPDX-License-Identifier: Apache-2.0
#include "status_page.hpp"

#include "management/router.hpp"

namespace muster::management {

void add_status_page(Router& router) {
    const auto serve = [](const Request&, const std::string&, Responder answer) {
        const StatusPage page = status_page();
        Response response;
        response.type = "text/html; charset=utf-8";
        response.body = page.html;
        response.fields.push_back({"Content-Security-Policy", std::string{page.content_security_policy}});
        answer(std::move(response));
    };
    router.add({Method::Get, "/", Permission::Open, "The status page", "text/html", {}, serve});
}

} // namespace muster::management
