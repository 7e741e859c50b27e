// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Tables for people.
#include <string>
#include <string_view>
#include <vector>

namespace muster::tools {

enum class Colour : unsigned char { None, Green, Yellow, Red, Bold };

struct Cell {
    std::string text;
    Colour colour = Colour::None;
    Cell(std::string t, Colour c = Colour::None) : text(std::move(t)), colour(c) {}
    Cell(const char* t) : text(t) {}
};

/// Columns as wide as their widest cell. The texts come from the network: what could steer a terminal is
/// replaced.
class Table {
public:
    explicit Table(std::vector<std::string> heads) : heads_(std::move(heads)) {}
    void add(std::vector<Cell> row) { rows_.push_back(std::move(row)); }
    std::string text(bool coloured) const;

private:
    std::vector<std::string> heads_;
    std::vector<std::vector<Cell>> rows_;
};

/// `text` in a colour, for a terminal.
std::string in_colour(std::string_view text, Colour colour, bool coloured);
/// Without control characters, and without the marks that reorder the text around them.
std::string for_terminal(std::string_view text);
/// Green for Up, red for Down, yellow for everything on its way.
Colour colour_of_status(std::string_view status) noexcept;

} // namespace muster::tools
