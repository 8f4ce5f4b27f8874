-- The questions of public_databases.py. Where the dialects differ, {A | B} has SQLite's form, and then PostgreSQL's.

-- chinook: each country's revenue, and its share
SELECT BillingCountry, sum(Total) AS revenue, round(100 * sum(Total) / sum(sum(Total)) OVER (), 4) AS share
FROM Invoice GROUP BY BillingCountry ORDER BY revenue DESC, BillingCountry;

-- chinook: the running revenue, and the average of the last seven invoices
SELECT id, sum(Total) OVER (ORDER BY InvoiceDate, id) AS running,
  round(avg(Total) OVER (ORDER BY InvoiceDate, id ROWS 6 PRECEDING), 2) AS moving FROM Invoice ORDER BY id;

-- chinook: each month's growth
WITH months AS (SELECT {strftime('%Y-%m', InvoiceDate) | to_char(InvoiceDate, 'YYYY-MM')} AS m, sum(Total) AS revenue
  FROM Invoice GROUP BY 1)
SELECT m, revenue, round(revenue / lag(revenue) OVER (ORDER BY m) - 1, 4) AS growth FROM months ORDER BY m;

-- chinook: the three best artists of each genre
SELECT * FROM (SELECT g.Name AS genre, ar.Name AS artist, sum(l.UnitPrice * l.Quantity) AS revenue,
    rank() OVER (PARTITION BY g.Name ORDER BY sum(l.UnitPrice * l.Quantity) DESC) AS place
  FROM InvoiceLine l JOIN Track t ON t.id = l.TrackId JOIN Genre g ON g.id = t.GenreId
  JOIN Album al ON al.id = t.AlbumId JOIN Artist ar ON ar.id = al.ArtistId GROUP BY g.Name, ar.Name) ranked
WHERE place <= 3 ORDER BY genre, place, artist;

-- chinook: each employee's chain of superiors
WITH RECURSIVE chain(id, path, depth) AS (SELECT id, LastName, 0 FROM Employee WHERE ReportsTo IS NULL
  UNION ALL SELECT e.id, path || ' > ' || LastName, depth + 1 FROM Employee e JOIN chain ON ReportsTo = chain.id)
SELECT * FROM chain ORDER BY path;

-- chinook: the revenue of each employee with all subordinates
WITH RECURSIVE team(head, id) AS (SELECT id, id FROM Employee
  UNION ALL SELECT head, e.id FROM Employee e JOIN team ON ReportsTo = team.id)
SELECT head, coalesce(sum(Total), 0) AS revenue FROM team LEFT JOIN Customer c ON SupportRepId = team.id
LEFT JOIN Invoice ON CustomerId = c.id GROUP BY head ORDER BY head;

-- chinook: the invoices that equal the sum of their lines
SELECT count(*) FROM Invoice i WHERE Total = (SELECT sum(UnitPrice * Quantity) FROM InvoiceLine WHERE InvoiceId = i.id);

-- chinook: the invoices between two midnights, both included
SELECT id, Total FROM Invoice WHERE InvoiceDate BETWEEN '2021-01-02' AND '2021-02-01' ORDER BY id;

-- chinook: each day of a quarter, also without sales
WITH RECURSIVE days(d) AS (SELECT {'2022-01-01' | date '2022-01-01'}
  UNION ALL SELECT {date(d, '+1 day') | d + 1} FROM days WHERE d < '2022-03-31')
SELECT d, count(id) AS invoices, sum(Total) AS revenue FROM days LEFT JOIN Invoice ON InvoiceDate = d GROUP BY d ORDER BY d;

-- chinook: the average days between a customer's invoices
SELECT CustomerId, round(avg(gap), 1) AS days FROM (SELECT CustomerId,
    {julianday(InvoiceDate) - julianday(lag(InvoiceDate) OVER w) | InvoiceDate::date - lag(InvoiceDate::date) OVER w} AS gap
  FROM Invoice WINDOW w AS (PARTITION BY CustomerId ORDER BY InvoiceDate)) gaps GROUP BY 1 ORDER BY 1;

-- chinook: each genre's share of tracks that never sold
SELECT GenreId, round(1.0 * count(*) FILTER (WHERE NOT EXISTS (SELECT 1 FROM InvoiceLine WHERE TrackId = t.id))
  / count(*), 3) AS unsold FROM Track t GROUP BY 1 ORDER BY 1;

-- chinook: the median length of each media type, in whole seconds
SELECT MediaTypeId, round(avg(Milliseconds / 1000), 1) AS seconds FROM (SELECT MediaTypeId, Milliseconds,
    row_number() OVER (PARTITION BY MediaTypeId ORDER BY Milliseconds) AS n, count(*) OVER (PARTITION BY MediaTypeId) AS c
  FROM Track) numbered WHERE n IN ((c + 1) / 2, (c + 2) / 2) GROUP BY 1 ORDER BY 1;

-- chinook: customers' names in capitals, and the domains of their addresses
SELECT upper(FirstName || ' ' || LastName) AS name, length(City) AS letters,
  substr(Email, {instr | strpos}(Email, '@') + 1) AS domain FROM Customer ORDER BY id;

-- chinook: the tracks with an accented letter, in any case
SELECT id, lower(Name) FROM Track WHERE Name {LIKE | ILIKE} '%É%' ORDER BY id;

-- chinook: the playlists that share tracks
SELECT a.PlaylistId AS one, b.PlaylistId AS other, count(*) FROM PlaylistTrack a JOIN PlaylistTrack b USING (TrackId)
WHERE a.PlaylistId < b.PlaylistId GROUP BY 1, 2 ORDER BY 1, 2;

-- chinook: each invoice with 7.5 % of tax, rounded to cents
SELECT id, round(Total * 1.075, 2) AS gross, Total * 1.075 AS exact FROM Invoice ORDER BY id;

-- sakila: each category's revenue and average payment
SELECT c.name, sum(amount) AS revenue, round(avg(amount), 6) AS average FROM payment JOIN rental r ON r.id = rental_id
JOIN inventory i ON i.id = inventory_id JOIN film_category USING (film_id) JOIN category c ON c.id = category_id
GROUP BY 1 ORDER BY 2 DESC;

-- sakila: the running sum of all payments
SELECT id, sum(amount) OVER (ORDER BY payment_date, id) FROM payment ORDER BY id;

-- sakila: each day's revenue, and that of the last seven days with payments
SELECT date(payment_date) AS d, sum(amount) AS revenue, sum(sum(amount)) OVER (ORDER BY date(payment_date) ROWS 6 PRECEDING) AS recent
FROM payment GROUP BY 1 ORDER BY 1;

-- sakila: each rating's share of late returns
SELECT rating, round(avg(CASE WHEN return_date >
    {datetime(rental_date, '+' || rental_duration || ' days') | rental_date + rental_duration * interval '1 day'}
  THEN 1 ELSE 0 END), 6) AS late
FROM rental JOIN inventory i ON i.id = inventory_id JOIN film f ON f.id = film_id GROUP BY 1 ORDER BY 1;

-- sakila: the rentals of each weekday and hour
SELECT {CAST(strftime('%w', rental_date) AS INTEGER) | extract(dow FROM rental_date)} AS weekday,
  {CAST(strftime('%H', rental_date) AS INTEGER) | extract(hour FROM rental_date)} AS h, count(*)
FROM rental GROUP BY 1, 2 ORDER BY 1, 2;

-- sakila: the copies that were out at one moment
SELECT store_id, count(*) FROM rental JOIN inventory i ON i.id = inventory_id WHERE rental_date <= '2005-07-30 12:00:00'
AND coalesce(return_date, '9999-01-01') > '2005-07-30 12:00:00' GROUP BY 1 ORDER BY 1;

-- sakila: the customers whose last rental was before one noon
SELECT customer_id FROM rental GROUP BY 1 HAVING max(rental_date) < '2005-08-22 12:00' ORDER BY 1;

-- sakila: the quartiles of customers by their spending
SELECT quartile, count(*), min(spent), max(spent), sum(spent) FROM (SELECT sum(amount) AS spent,
  ntile(4) OVER (ORDER BY sum(amount), customer_id) AS quartile FROM payment GROUP BY customer_id) q GROUP BY 1 ORDER BY 1;

-- sakila: the actors within two films of the first one
WITH RECURSIVE near(actor, steps) AS (SELECT CAST(1 AS bigint), 0 UNION SELECT b.actor_id, steps + 1 FROM near
  JOIN film_actor a ON a.actor_id = actor JOIN film_actor b ON b.film_id = a.film_id WHERE steps < 2)
SELECT actor, min(steps) FROM near GROUP BY 1 ORDER BY 1;

-- sakila: how often each film has earned the cost of its copies
SELECT f.id, round(sum(amount) / (replacement_cost * count(DISTINCT i.id)), 3) AS ratio FROM film f
JOIN inventory i ON film_id = f.id JOIN rental r ON inventory_id = i.id JOIN payment ON rental_id = r.id
GROUP BY f.id, replacement_cost ORDER BY 1;

-- sakila: the customers of each month, by the day of their first rental
WITH firsts AS (SELECT customer_id, date(min(rental_date)) AS began FROM rental GROUP BY 1)
SELECT began, {strftime('%Y-%m', rental_date) | to_char(rental_date, 'YYYY-MM')} AS m, count(DISTINCT customer_id)
FROM rental JOIN firsts USING (customer_id) GROUP BY 1, 2 ORDER BY 1, 2;

-- sakila: each customer's longest series of days with a rental
WITH days AS (SELECT DISTINCT customer_id, {julianday(date(rental_date)) | date(rental_date) - date '2000-01-01'} AS d FROM rental),
series AS (SELECT customer_id, d - row_number() OVER (PARTITION BY customer_id ORDER BY d) AS s FROM days)
SELECT customer_id, max(n) FROM (SELECT customer_id, count(*) AS n FROM series GROUP BY customer_id, s) l GROUP BY 1 ORDER BY 1;

-- sakila: the films that only the first store has
SELECT title FROM film WHERE id IN (SELECT film_id FROM inventory WHERE store_id = 1
  EXCEPT SELECT film_id FROM inventory WHERE store_id = 2) ORDER BY 1;

-- sakila: each country's revenue for each customer, and its rank
SELECT country, round(sum(amount) / count(DISTINCT cu.id), 2) AS each_one, dense_rank() OVER (ORDER BY sum(amount) DESC) AS place
FROM payment JOIN customer cu ON cu.id = customer_id JOIN address a ON a.id = address_id JOIN city ci ON ci.id = city_id
JOIN country co ON co.id = country_id GROUP BY country ORDER BY place, country;
